// The race: the arms of a lesson on one clock, each on a track that ends at the target.

import {byId, html, rebuild, set, setText, svg} from "./dom.js"
import {number} from "./format.js"
import {Graph} from "./graph.js"
import {Replay} from "./replay.js"

const NAMES = {allreduce: "All-reduce", gossip: "Gossip"}
const MEASURES = {test_loss: "the mean model has loss", own_test_loss: "the workers' own models have mean loss"}
const ACTIVITIES = ["computing", "waiting", "sending"]

// An arm that has touched the target without staying there is drawn short of the line.
const NEAR_THE_LINE = 0.97

export class Race {
  /** Simulated seconds per second. It is the same in every race, so that a slower race takes longer. */
  pace = 12

  constructor(answers) {
    this.lanes = answers.map(answer => new Lane(answer))
    const ends = this.lanes.map(lane => lane.end)
    this.trace = {end_s: Math.max(...ends), step_s: answers[0].trace.step_s, events: []}
    const {measure, target} = answers[0].trace
    const held = target.hold_s ? `, for ${number(target.hold_s)} s` : ""
    rebuild(
      byId("race"),
      ...this.lanes.map(lane => lane.element),
      html(
        "div",
        {class: "race-key soft"},
        html("span", {}, ...ACTIVITIES.flatMap(activity => [html("i", {class: activity}), activity])),
        html("span", {}, `finish line: ${MEASURES[measure]} ${number(target.goal)}${held}`),
      ),
    )
  }

  positionAt(time) {
    return {time, count: 0}
  }

  show({time}) {
    const isDecided = this.lanes.every(lane => lane.replay.trace.is_complete)
    const first = isDecided ? Math.min(...this.lanes.map(lane => lane.finish)) : null
    for (const lane of this.lanes) lane.show(time, first)
  }
}

class Lane {
  constructor({arm, trace}) {
    this.replay = new Replay(trace)
    this.finish = (trace.target.reached_s ?? Infinity) + trace.target.hold_s
    this.end = Math.min(this.finish, trace.end_s)
    const ring = svg("svg", {class: "graph plain", viewBox: "-235 -245 470 460", "aria-hidden": true})
    this.graph = new Graph(ring, this.replay, [], null)
    this.bar = html("div", {class: "progress"})
    this.result = html("span", {class: "result"})
    this.gradients = html("div", {class: "gradients soft"})
    const caption = html("div", {class: "caption"}, html("h2", {}, NAMES[arm]), this.result)
    const track = html("div", {class: "course"}, caption, html("div", {class: "track"}, this.bar), this.gradients)
    this.element = html("div", {class: "lane", id: `lane-${arm}`}, ring, track)
  }

  /** Draw the lane at a time. `first` is the time at which the winner finishes, or null. */
  show(time, first) {
    const {replay, finish} = this
    const {measure, probes, target, end_s, is_complete} = replay.trace
    const now = Math.min(time, this.end)
    const hasFinished = time >= finish
    const loss = replay.probed(measure, now)
    const share = Math.log(probes[measure][0] / loss) / Math.log(probes[measure][0] / target.goal)
    this.graph.show(replay.positionAt(now), undefined)
    this.bar.style.width = `${100 * (hasFinished ? 1 : Math.min(NEAR_THE_LINE, Math.max(0, share)))}%`
    const ending = is_complete ? "not finished after" : "computed only up to"
    const running = time >= end_s ? `${ending} ${number(end_s)} s` : `loss ${number(loss, 2)}`
    setText(this.result, hasFinished ? `finished after ${number(finish)} s` : running)
    setText(this.gradients, `${replay.probed("gradient_steps", now) * replay.trace.accumulate} gradients`)
    set(this.element, {class: hasFinished && finish === first ? "lane winner" : "lane"})
  }
}
