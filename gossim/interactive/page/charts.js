// The three charts of a run, with the previous run in grey: a view of the workers, the consensus distance, and the error.

import {byId, html, rebuild, svg} from "./dom.js"
import {capitalized, number, words} from "./format.js"
import {Plot} from "./plot.js"
import {countUpTo, extent} from "./replay.js"
import {VIEWS} from "./views.js"

const MOST_DECADES = 8

// The axes do not follow a measure beyond this multiple of its first value, because they never shrink again.
const DIVERGENCE = 1000

// If probes are more steps apart than this, a reading says when it was measured.
const SPARSE_STEPS = 2

const DEFINITIONS = {consensus_distance: "mean of |x − mean x|", mean_error: "mean of (x − true mean)²"}

export class Charts {
  #run = null
  #position = null
  #updates = []
  #ranges = {}
  #fixed = {}
  #view = "values"
  #firstView = "values"

  /** `seek` is called with a time when the user drags in a chart, and with whether the drag has ended. */
  constructor(seek, onView) {
    this.seek = seek
    this.onView = onView
    const observer = new ResizeObserver(() => this.#run && this.#draw())
    for (const plot of document.querySelectorAll(".plot")) observer.observe(plot)
  }

  /** Take the axes of a lesson, and the view of its question. An axis that it does not fix can grow, but never shrinks. */
  begin(lesson, question) {
    this.#run = null
    this.#fixed = lesson.axes ?? {}
    this.#ranges = {}
    this.#firstView = [...(question?.shows ?? []), lesson.subject].find(part => part in VIEWS) ?? "values"
    this.view = null
  }

  /** The view that the user has chosen instead of that of the question, or null. */
  get view() {
    return this.#view === this.#firstView ? null : this.#view
  }

  set view(key) {
    this.#view = Object.hasOwn(VIEWS, key) ? key : this.#firstView
    if (this.#run) this.#draw()
  }

  load(replay, previous) {
    this.#run = {replay, previous}
    this.#position = null
    for (const [key, range] of Object.entries(rangesOf(replay)))
      this.#ranges[key] = this.#fixed[key] ?? union(range, this.#ranges[key])
    this.#draw()
  }

  show(position) {
    this.#position = position
    for (const {reading, update} of this.#updates) {
      const [remark, value] = update(position)
      if (reading.textContent !== `${remark} ${value}`) reading.replaceChildren(`${remark} `, html("b", {}, value))
    }
  }

  #draw() {
    const {replay, previous} = this.#run
    const {trace} = replay
    const end = Math.max(trace.end_s, previous?.trace.end_s ?? 0) || 1
    const context = {replay, previous, end, ranges: this.#ranges, seek: this.seek}
    const views = Object.keys(VIEWS).filter(key => VIEWS[key].fits(trace))
    const view = views.includes(this.#view) ? this.#view : views[0]
    rebuild(byId("views"), ...views.map(key => this.#viewButton(key, key === view)))
    byId("distance").hidden = !trace.dim
    byId("measure").hidden = !trace.dim || !trace.measure
    const updates = {view: VIEWS[view].draw(new Plot(byId("view"), `${VIEWS[view].name} of the workers`), context)}
    if (!byId("distance").hidden) updates.distance = drawProbes(byId("distance"), "consensus_distance", context)
    if (!byId("measure").hidden) updates.measure = drawProbes(byId("measure"), trace.measure, context)
    this.#updates = Object.entries(updates).map(([id, update]) => ({
      reading: byId(id).querySelector(".reading"),
      update,
    }))
    if (this.#position) this.show(this.#position)
  }

  #viewButton(key, isChosen) {
    const onclick = () => {
      this.view = key
      this.onView()
    }
    return html("button", {id: `view-${key}`, "aria-pressed": isChosen, onclick}, VIEWS[key].name)
  }
}

function drawProbes(chart, column, {replay, previous, end, ranges, seek}) {
  const title = column === "mean_error" ? "Mean squared error" : capitalized(words(column))
  const isProjected = replay.trace.dim > 2 // the page's x is then not the x of the definition
  const definition = DEFINITIONS[column] && (isProjected ? "of all parameters" : DEFINITIONS[column])
  chart.querySelector("h2").replaceChildren(title, html("span", {class: "soft"}, definition))
  const plot = new Plot(chart, `${title} over time`, chart.id === "measure" || !isAboveMeasure())
  const range = ranges[column]
  plot.horizontal([0, end], " s")
  if (range[0] > 0 && !column.includes("accuracy"))
    plot.logarithmic([Math.max(range[0], range[1] / 10 ** MOST_DECADES), range[1]])
  else plot.vertical(range)
  const pathOf = ({trace: {probes}}) => plot.path(probes.time_s.map((time, index) => [time, probes[column]?.[index]]))
  if (previous) plot.add(plot.clipped(svg("path", {class: "curve before", d: pathOf(previous)})))
  const moveCursor = plot.overTime([svg("path", {class: "curve", d: pathOf(replay)})], end, seek)
  if (replay.trace.probes[column].every(value => value === 0) && replay.trace.is_complete) {
    plot.add(svg("text", {x: plot.width / 2, y: plot.height / 2, "text-anchor": "middle"}, "always 0"))
  }
  const target = column === replay.trace.measure && replay.trace.target
  if (target) plot.goal(target.goal, "target")
  const {probes, step_s} = replay.trace
  return ({time, seen}) => {
    moveCursor({time, seen})
    const probed = probes.time_s[countUpTo(probes.time_s, time) - 1]
    const isSparse = probes.time_s[1] > SPARSE_STEPS * step_s || probes.time_s.length === 1
    const isComparable = !target && previous?.trace.probes[column] && time <= previous.trace.end_s && !isSparse
    const remark = isComparable ? `before ${number(previous.probed(column, time))}` : target && outcome(replay.trace, seen)
    const remarks = [remark, isSparse ? `at ${number(probed)} s:` : remark && "now"]
    return [remarks.filter(Boolean).join("; "), number(replay.probed(column, time))]
  }
}

const isAboveMeasure = () => byId("measure").offsetHeight > 0 && getComputedStyle(byId("charts")).display === "flex"

function outcome({target, is_complete, end_s}, seen) {
  if (target.reached_s !== null && target.reached_s <= seen) return `target at ${number(target.reached_s, 4)} s`
  return is_complete && seen >= end_s ? "target not reached" : "target not reached yet"
}

/** The ranges that a run needs before it diverges. Those of positive measures end at powers of ten. */
function rangesOf({histories, trace}) {
  const columns = ["consensus_distance", trace.measure].filter(Boolean)
  const count = Math.min(...columns.map(column => countBeforeDivergence(trace.probes[column])))
  const until = count < trace.probes.time_s.length ? trace.probes.time_s[count - 1] : Infinity
  const states = trace.true_mean ? trace.start : histories.flat().filter(state => state.time <= until)
  const points = [...states.map(state => state.x), trace.optimum ?? []]
  const [across, up] = [0, 1].map(axis => extent(points.map(x => x[axis])))
  const ranges = {values: across, plane: [across, up]}
  for (const column of columns) {
    const values = [...trace.probes[column].slice(0, count), column === trace.measure && trace.target?.goal].filter(
      Boolean,
    )
    const [low, high] = values.length ? extent(values) : [0.1, 1]
    const isLogarithmic = low > 0 && !column.includes("accuracy")
    ranges[column] = isLogarithmic
      ? [10 ** Math.floor(Math.log10(low)), 10 ** Math.ceil(Math.log10(high))]
      : [low, high]
  }
  return ranges
}

function countBeforeDivergence(values) {
  const limit = DIVERGENCE * Math.abs(values.find(Boolean) ?? Infinity)
  const index = values.findIndex(value => value > limit)
  return index < 0 ? values.length : index
}

function union(range, other) {
  if (!other) return range
  if (Array.isArray(range[0])) return range.map((each, axis) => union(each, other[axis]))
  return [Math.min(range[0], other[0]), Math.max(range[1], other[1])]
}
