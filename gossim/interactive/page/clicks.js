// What a click on a worker or a link does to the list of interventions. Each lasts from `from_s` until `until_s`.

export const isDuring = (interval, time) => interval.from_s <= time && time < (interval.until_s ?? Infinity)

const concerns = (click, workers) => click.workers.join() === workers.join()

/** The kind of the intervention that affects a worker or a link at a time, or undefined. */
export const kindAt = (clicks, workers, time) =>
  clicks.find(click => concerns(click, workers) && isDuring(click, time))?.kind

/** Whether a worker or a link has interventions that begin or end after a time. */
export const hasLater = (clicks, workers, time) =>
  clicks.some(click => concerns(click, workers) && Math.max(click.from_s, click.until_s ?? 0) > time)

/**
 * Return the interventions after a click at `time`. A worker goes from normal to slow, to stopped, and back to normal.
 * A link is cut, or repaired. The click replaces all later ones on the same worker or link.
 */
export function afterClick(clicks, workers, time) {
  const current = kindAt(clicks, workers, time)
  const earlier = clicks.filter(click => !concerns(click, workers) || click.from_s < time)
  const ended = earlier.map(click =>
    concerns(click, workers) && isDuring(click, time) ? {...click, until_s: time} : click,
  )
  const first = workers.length === 2 ? "cut" : "slow"
  const kind = current === undefined ? first : {slow: "stop"}[current]
  return kind ? [...ended, {kind, workers, from_s: time, until_s: null}] : ended
}
