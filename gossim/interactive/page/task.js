// Decide whether a run shows what the answer to a question explains.

import {catalogue} from "./host.js"
import {Replay} from "./replay.js"

const PARTLY_COMPUTED = "The run has been computed only in part. Press “Compute more of it”."

/**
 * Return what the student still has to do, or null if the run of `state` is the one that the answer describes.
 * `answer` is the engine's answer to that state. A longer run makes no difference, and usually another seed does not.
 */
export function missingFrom(state, answer, lesson) {
  const question = lesson.questions[state.question]
  const arm = question.start?.arm ?? lesson.arms[0].name
  if (lesson.subject === "race" && !answer.trace.is_complete) return answer.can_continue ? PARTLY_COMPUTED : null
  if (answer.arm !== arm) return `This question is about “${arm}”. Choose that algorithm.`
  if (question.one_seed && answer.seed !== lesson.seed) return `This question is about the seed ${lesson.seed}.`
  return (
    missingValues(state, question, answer.controls) ??
    missingClicks(state, question) ??
    missingEdit(state, question) ??
    missingEnd(question, answer.trace)
  )
}

function missingValues({values}, {start, change}, controls) {
  const wanted = {...start?.values, ...change.values}
  const settings = []
  for (const {key, label, options, default: usual} of controls) {
    const needed = wanted[key] ?? usual
    const value = values[key] ?? usual
    const isEnough = key === "duration" ? Number(value) >= Number(needed) : value === needed
    if (!isEnough) settings.push(`${label}: ${options.find(option => option.value === needed).label}`)
  }
  return settings.length ? `Still to set: ${settings.join("; ")}.` : null
}

function missingClicks({clicks}, {change, click_by_s: latest = 0}) {
  const wanted = change.clicks ?? []
  const isSame = (one, other) => one.kind === other.kind && one.workers.join() === other.workers.join()
  if (clicks.some(click => click.until_s != null || !wanted.some(each => isSame(click, each)))) {
    return "This run has a click that the task does not ask for. Press Reset."
  }
  if (clicks.length < wanted.length) return "The click is still missing. It restarts the run, so that it takes effect from the start."
  const late = clicks.find(click => click.from_s > latest)
  return late ? `The click at ${late.from_s} s came too late to show its effect. Press Reset, and click at 0 s.` : null
}

function missingEdit({code}, {change}) {
  if (!change.edit) return code === null ? null : "This question is about the built-in algorithm. Press “Use built-in”."
  if (code !== null) return null
  return catalogue.has_browser_engine ? "Your code has not run yet." : "You cannot edit the code here. Press “Do it for me”."
}

/** Students write an edit in many ways, and seeds can be lucky, so some runs must also end in certain ranges. */
function missingEnd({ends_with: ranges, otherwise}, trace) {
  if (!ranges) return null
  const {workers, inFlight, lost} = new Replay(trace).weights(trace.events.length)
  const alphaSum = workers.reduce((sum, alpha) => sum + alpha, inFlight + lost)
  const finalValue = key => (key === "alpha_sum" ? alphaSum : trace.probes[key].at(-1))
  const isWithin = ([key, {above = -Infinity, below = Infinity}]) => above < finalValue(key) && finalValue(key) < below
  return Object.entries(ranges).every(isWithin) ? null : otherwise
}
