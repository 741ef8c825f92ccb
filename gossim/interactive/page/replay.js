// Look up the state of a run in its trace. A position is a time and the number of events that have happened.

import {isDuring} from "./clicks.js"

// The hues of the lowest and the highest value, as in #legend of style.css. Amber and red are left for waiting and for faults.
const HUES = [195, 335]

const STEPS_PER_SECOND = 1.5
const LONGEST_SECONDS = 60
const ROUNDING = 1e-9

/** The number of leading items of a sorted array whose key is at most `limit`. */
export function countUpTo(items, limit, key = item => item) {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (key(items[middle]) <= limit) low = middle + 1
    else high = middle
  }
  return low
}

function ringOf({collective_pairs: pairs, workers}) {
  const successors = new Map(pairs)
  const isRing = pairs.length === workers && pairs.every(([sender, receiver]) => receiver === (sender + 1) % workers)
  return isRing ? successors : null
}

export class Replay {
  constructor(trace) {
    this.trace = trace
    /** For each node, its states in order, each with the `time` and the `count` of events from which it holds. */
    this.histories = trace.start.map(state => [{...state, time: 0, count: 0}])
    /** The messages, each with the counts of events at which it is sent and ends, and its `fate`. */
    this.messages = trace.messages.map(message => ({...message, ended: Infinity, ended_s: Infinity}))
    this.activities = trace.start.map(() => [])
    trace.events.forEach((event, index) => this.#add(event, index + 1))
    for (const [worker, kind, from, until] of trace.activities) this.activities[worker].push({kind, from, until})
    /** The links of the graph, and then the other pairs that are cut at some time. */
    this.links = [...new Map([...trace.links, ...trace.cuts.map(cut => cut.link)].map(link => [link.join(), link])).values()]
    /** The successor of each worker, if its all-reduce runs on a ring, and otherwise null. */
    this.ring = ringOf(trace)
    const starts = trace.start.map(state => state.x[0])
    const ends = [...trace.start.map(state => state.x), trace.optimum ?? [], ...(trace.own_optima ?? [])]
    this.startsApart = trace.dim === 1 && Math.min(...starts) < Math.max(...starts)
    /** The range of the first coordinate that the colours cover. */
    this.colourRange = extent(
      (this.startsApart || trace.optimum ? ends : this.histories.flat().map(state => state.x)).map(x => x[0]),
    )
    /** Simulated seconds per second. */
    this.pace = Math.max(STEPS_PER_SECOND * trace.step_s, trace.end_s / LONGEST_SECONDS)
  }

  #add(event, count) {
    for (const {node, x, alpha, terms} of event.nodes) {
      const {gradients = 0, weighted = 0, alpha: earlierAlpha} = this.histories[node].at(-1)
      const isStep = terms?.some(term => term.gradient)
      const sums = isStep ? {gradients: gradients + 1, weighted: weighted + earlierAlpha} : {gradients, weighted}
      this.histories[node].push({x, alpha, time: event.time_s, count, ...sums})
    }
    for (const number of event.sent ?? []) this.messages[number].sent = count
    for (const fate of ["merged", "lost"]) {
      for (const number of event[fate] ?? [])
        Object.assign(this.messages[number], {fate, ended: count, ended_s: event.time_s})
    }
  }

  /** The position after all events up to a time. */
  positionAt(time) {
    return {time, count: countUpTo(this.trace.events, time, event => event.time_s)}
  }

  /** The position directly after a number of events. */
  positionAfter(count) {
    return {time: this.trace.events[count - 1]?.time_s ?? 0, count}
  }

  /** Whether another trace has the same run up to a position. */
  isStartOf(trace, {time, count}) {
    return trace.end_s >= time && areClose(this.trace.events.slice(0, count), trace.events.slice(0, count))
  }

  stateOf(node, count) {
    const history = this.histories[node]
    return history[countUpTo(history, count, state => state.count) - 1]
  }

  activityOf(node, time) {
    const intervals = this.activities[node]
    return intervals[countUpTo(intervals, time, interval => interval.from) - 1]
  }

  /** The links that are cut at a time. */
  cutAt(time) {
    return this.trace.cuts.filter(cut => isDuring(cut, time)).map(cut => cut.link)
  }

  /** The senders and receivers of an all-reduce at a time. A ring bypasses the workers that are down. */
  collectivePairsAt(time) {
    const {collective_pairs: pairs, workers} = this.trace
    const isUp = node => node >= workers || this.activityOf(node, time)?.kind !== "down"
    if (!this.ring) return pairs.filter(([, receiver]) => isUp(receiver))

    const present = []
    for (let [sender, receiver] of pairs.filter(([sender]) => isUp(sender))) {
      while (!isUp(receiver)) receiver = this.ring.get(receiver)
      if (receiver !== sender) present.push([sender, receiver])
    }
    return present
  }

  /** Whether a link is part of the graph at a time. One that a ring has used as a bypass is so only meanwhile. */
  hasLinkAt(link, time) {
    if (!this.ring || this.messages.length) return true
    const pairs = [...this.trace.collective_pairs, ...this.collectivePairsAt(time)]
    return pairs.some(pair => pair.includes(link[0]) && pair.includes(link[1]))
  }

  /** The stopped `workers` and the cut `links` for which all workers of an all-reduce wait at a time. */
  obstaclesAt(time) {
    const kinds = this.activities.map((_, worker) => this.activityOf(worker, time)?.kind)
    if (!this.trace.has_collective || kinds.includes("computing")) return {workers: [], links: []}
    const stopped = [...kinds.keys()].filter(worker => kinds[worker] === "down")
    const blockage = this.trace.blockages.find(each => isDuring(each, time))
    return {workers: kinds.includes("sending") ? [] : stopped, links: blockage?.links ?? []}
  }

  /** The weight α of each worker, in flight, and lost. */
  weights(count) {
    const event = this.trace.events[count - 1] ?? {alpha_in_flight: 0, alpha_lost: 0}
    const workers = Array.from({length: this.trace.workers}, (_, worker) => this.stateOf(worker, count).alpha ?? NaN)
    return {workers, inFlight: event.alpha_in_flight ?? NaN, lost: event.alpha_lost ?? NaN}
  }

  /** For each worker, the number of its gradients after some events, and the sum of its weight α at each of them. */
  gradientsAfter(count) {
    return this.histories.slice(0, this.trace.workers).map(history => {
      const {gradients = 0, weighted = 0} = history[countUpTo(history, count, state => state.count) - 1]
      return {gradients, weighted}
    })
  }

  /** The value of a column at the last probe up to a time. */
  probed(column, time) {
    const {probes} = this.trace
    return probes[column][countUpTo(probes.time_s, time) - 1]
  }

  /** The hue of a value. A colour always stands for the first coordinate of x. */
  hue(x) {
    const [low, high] = this.colourRange
    const share = Math.min(1, Math.max(0, (x[0] - low) / (high - low) || 0))
    return Math.round(HUES[0] + (HUES[1] - HUES[0]) * share)
  }

  /** Σαx of the workers and of the messages in flight, for the first coordinate. */
  weightedSum(count) {
    const workers = Array.from({length: this.trace.workers}, (_, worker) => this.stateOf(worker, count))
    const flying = this.messages.filter(({sent, ended}) => sent <= count && count < ended)
    return [...workers, ...flying].reduce((sum, {alpha, x}) => sum + (alpha ? alpha * x[0] : 0), 0)
  }
}

/** Whether two parts of traces are equal, apart from rounding errors. */
function areClose(one, other) {
  if (typeof one === "number" && typeof other === "number") return Math.abs(one - other) <= ROUNDING * (1 + Math.abs(one))
  if (!(one && other && typeof one === "object" && typeof other === "object")) return one === other
  const keys = Object.keys(one)
  return keys.length === Object.keys(other).length && keys.every(key => areClose(one[key], other[key]))
}

/** The range of the finite values, which is widened if they are all equal. */
export function extent(values) {
  const finite = values.filter(Number.isFinite)
  if (!finite.length) return [0, 1]
  const [low, high] = [Math.min, Math.max].map(pick => finite.reduce((best, value) => pick(best, value)))
  const margin = low < high ? 0 : Math.abs(low) / 2 || 1
  return [low - margin, high + margin]
}
