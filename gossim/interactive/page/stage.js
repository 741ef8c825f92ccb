// Everything that shows a run: the graph, the bar of α, the story and the charts, all at the player's position.

import {AlphaBar} from "./alpha_bar.js"
import {Charts} from "./charts.js"
import {byId, html, rebuild, setText} from "./dom.js"
import {fixed, number} from "./format.js"
import {Graph} from "./graph.js"
import {Player} from "./player.js"
import {Race} from "./race.js"
import {Replay} from "./replay.js"
import {identityOf} from "./state.js"
import {showStory} from "./story.js"

export class Stage {
  #replay = null
  #race = null
  #previous = null
  #state = null
  /** The state of the run in grey, or null. */
  previousState = null
  #hidesFuture = false
  #seen = 0 // the time up to which the charts show the run

  /**
   * `onClick` gets a clicked worker or link. `onRest` is called when the user leaves the cursor somewhere, and `onShow`
   * whenever a position has been drawn.
   */
  constructor(onClick, onRest, onShow) {
    this.onClick = onClick
    this.onShow = onShow
    this.player = new Player(() => this.#show(), onRest)
    this.charts = new Charts((time, isLast) => {
      this.player.seek(time)
      if (isLast) onRest()
    }, onRest)
  }

  /** Make the next run the first of a lesson's question, without a previous one. */
  begin(lesson, index) {
    this.#state = null
    this.setPrevious(null, null)
    this.player.isPlaying = false
    this.#hidesFuture = lesson.questions.length > 0
    this.charts.begin(lesson, lesson.questions[index])
  }

  /** Show the trace of a state in grey beside the next run. */
  setPrevious(trace, state) {
    this.#previous = trace && new Replay(trace)
    this.previousState = state
  }

  /** Show the trace of a state. The run before it stays in grey if it is another; or the first, if it `keepsFirst`. */
  load(trace, state, cursor, keepsFirst) {
    const isAnother = this.#state === null || identityOf(state) !== identityOf(this.#state)
    if (isAnother && this.#state && !(keepsFirst && this.#previous)) {
      this.#previous = this.#replay
      this.previousState = this.#state
    }
    if (isAnother) this.#seen = this.#hidesFuture ? 0 : Infinity
    this.#state = state
    this.#race = null
    this.#replay = new Replay(trace)
    this.graph = new Graph(byId("graph"), this.#replay, state.clicks, this.onClick)
    this.alphaBar = new AlphaBar(this.#replay)
    this.charts.load(this.#replay, this.#previous)
    setText(byId("facts"), factsOf(trace))
    setText(byId("projection"), trace.dim > 2 ? `x: a projection of ${trace.dim.toLocaleString("en")} parameters` : "")
    showLegend(this.#replay)
    this.player.load(this.#replay, cursor)
  }

  /** Show the answers for all arms as a race. */
  loadRace(answers, cursor) {
    this.#race = new Race(answers)
    this.player.load(this.#race, cursor)
  }

  /** The time at which a click takes effect: the first round time from the cursor on that follows all shown events. */
  get clickTime() {
    const {position} = this.player
    if (position.time === 0 && !position.isStep) return 0 // the run has not begun

    const {step_s, events} = this.#replay.trace
    const perSecond = 10 ** Math.max(0, 1 - Math.floor(Math.log10(step_s) + 0.1))
    const atCursor = Math.ceil(position.time * perSecond - 1e-9)
    // The simulator applies a click before the events of its instant, which would undo them.
    const shownTime = events[position.count - 1]?.time_s ?? -Infinity
    const afterShown = Math.floor(shownTime * perSecond + 1e-9) + 1
    return Math.max(0, atCursor, afterShown) / perSecond
  }

  /** Whether a trace has all the events that are shown, up to the cursor. */
  keepsPast(trace) {
    return this.#replay.isStartOf(trace, this.player.position)
  }

  #show() {
    if (this.#race) this.#race.show(this.player.position)
    else this.#showRun()
    this.onShow()
  }

  #showRun() {
    const {position, isPlaying} = this.player
    const last = this.#replay.trace.events[position.count - 1]
    const event = last?.time_s === position.time ? last : null
    this.graph.show(position, isPlaying ? undefined : event)
    this.alphaBar.show(position)
    this.#seen = Math.max(this.#seen, position.time)
    this.charts.show({...position, seen: this.#seen})
    showStory(this.#replay, position, isPlaying || !event ? 0 : position.count, this.#state.clicks)
  }
}

function factsOf({second_modulus: modulus, link_weight: weight}) {
  if (modulus === null) return ""
  return `${weight === null ? "" : `w = ${number(weight)}, `}|λ₂| = ${fixed(modulus, 3)}, gap ${fixed(1 - modulus, 3)}`
}

function showLegend({trace, colourRange: [low, high]}) {
  const name = trace.dim === 2 ? "x₁" : "x"
  rebuild(
    byId("legend"),
    trace.dim > 0 && html("span", {}, `colour: ${name} = ${number(low, 2)}`, html("i"), number(high, 2)),
    trace.is_weighted && html("span", {}, "area: α"),
  )
}
