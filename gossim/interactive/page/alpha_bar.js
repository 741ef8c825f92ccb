// The bar that shows where the weight α is: with the workers, in flight, or lost.

import {byId, html, set, setText} from "./dom.js"
import {fixed, number} from "./format.js"

const ROUNDING = 1e-9
const LABELLED_SHARE = 0.04

export class AlphaBar {
  constructor(replay) {
    this.replay = replay
    this.element = byId("alpha")
    this.element.hidden = !replay.trace.is_weighted
    this.held = Array.from({length: replay.trace.workers}, () => html("span", {class: "held"}))
    this.parts = [...this.held, html("span", {class: "flying"}), html("span", {class: "gone"})]
    this.one = html("div", {class: "one"})
    this.total = byId("total")
    this.total.hidden = this.element.hidden
    byId("sums").hidden = this.element.hidden || replay.trace.dim !== 1
    const hasGradients = replay.gradientsAfter(Infinity).some(({gradients}) => gradients)
    byId("shares").hidden = this.element.hidden || !hasGradients
    this.texts = [html("span"), html("span"), html("span")]
    const [held, flying, gone] = this.texts
    this.element.replaceChildren(
      html("div", {class: "bar"}, ...this.parts, this.one),
      html(
        "div",
        {class: "sum"},
        held,
        html("span", {}, html("i", {class: "flying"}), flying),
        html("span", {}, html("i", {class: "gone"}), gone),
      ),
    )
  }

  show({count}) {
    if (this.element.hidden) return
    const {workers, inFlight, lost} = this.replay.weights(count)
    const held = workers.reduce((sum, alpha) => sum + alpha, 0)
    const total = held + inFlight + lost
    const scale = Math.max(1, total)
    const isBroken = !(Math.abs(total - 1) < ROUNDING)
    const shares = [...workers, inFlight, lost]
    this.parts.forEach((part, index) => (part.style.width = `${(100 * Math.max(0, shares[index])) / scale}%`))
    this.held.forEach((part, worker) => {
      set(part, {hue: this.replay.hue(this.replay.stateOf(worker, count).x)})
      setText(part, workers[worker] / scale > LABELLED_SHARE ? String(worker) : "")
    })
    this.one.style.left = `${100 / scale}%`
    const texts = [`workers ${fixed(held, 3)}`, `in flight ${fixed(inFlight, 3)}`, `lost ${fixed(lost, 3)}`]
    texts.forEach((text, index) => setText(this.texts[index], text))
    const result = isBroken ? `${number(total, Math.abs(total - 1) < 0.01 ? 10 : 3)} ≠ 1` : "1"
    setText(this.total, `${lost > 0 ? "Σα + lost" : "Σα"} = ${result}`)
    this.total.classList.toggle("broken", isBroken)
    if (!byId("shares").hidden) this.#showShares(count)
    if (byId("sums").hidden) return
    const [sum, weight] = [this.replay.weightedSum(count), held + inFlight]
    setText(byId("sums"), `Σαx / Σα = ${number(sum, 4)} / ${number(weight, 4)} = ${fixed(sum / weight, 2)}`)
  }

  /** Compare the number and the weight of the gradients of the worker that has computed the fewest. */
  #showShares(count) {
    const workers = this.replay.gradientsAfter(count)
    const slowest = workers.reduce((least, each) => (each.gradients < least.gradients ? each : least))
    const share = key => fixed((100 * slowest[key]) / workers.reduce((sum, each) => sum + each[key], 0) || 0, 0)
    const text = `Worker ${workers.indexOf(slowest)}: ${share("gradients")}% of the gradients, ${share("weighted")}% of their weight`
    setText(byId("shares"), text)
  }
}
