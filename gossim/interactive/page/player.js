// The time cursor, which drives the graph and all charts, and the buttons that move it.

import {byId, set, setText} from "./dom.js"
import {fixed} from "./format.js"

export class Player {
  position = {time: 0, count: 0}
  isPlaying = false
  #replay = null
  #lastFrame = null
  #deferred = null // the moves that were asked for while the player waits for another run

  /** `onMove` is called whenever the position changes, and `onRest` when it is left somewhere. */
  constructor(onMove, onRest) {
    this.onMove = onMove
    this.onRest = onRest
    set(byId("play"), {onclick: () => this.toggle()})
    set(byId("back"), {onclick: () => this.step(-1)})
    set(byId("forward"), {onclick: () => this.step(1)})
    set(byId("cursor"), {oninput: ({target}) => this.seek(Number(target.value)), onchange: () => this.onRest()})
    requestAnimationFrame(now => this.#tick(now))
  }

  get end() {
    return this.#replay?.trace.end_s ?? 0
  }

  /** What `load` needs to return here. It has a `count` only if further events happen at the same time. */
  get cursor() {
    const {time, count} = this.position
    const isBetween = count < this.#replay?.positionAt(time).count
    return {time, count: isBetween ? count : undefined, isPlaying: this.isPlaying}
  }

  /** Stay at this position until `release`, because what follows it is about to change. */
  hold() {
    this.#deferred ??= []
  }

  /** Go on, with the moves that were asked for meanwhile, unless they are `dropped`. */
  release(dropped = false) {
    const moves = this.#deferred ?? []
    this.#deferred = null
    if (dropped || !moves.length) return
    for (const move of moves) move()
    this.onRest()
  }

  /** `replay` is a `Replay` or a `Race`. */
  load(replay, {time, count, isPlaying}) {
    this.#replay = replay
    this.isPlaying = isPlaying
    byId("cursor").max = this.end
    const latest = replay.positionAt(Math.min(time, this.end))
    const isBetween = count < latest.count && replay.positionAfter(count).time === latest.time
    this.#move(isBetween ? replay.positionAfter(count) : latest)
  }

  toggle() {
    if (!this.#replay) return
    this.isPlaying = !this.isPlaying
    this.#move(this.isPlaying && this.position.time >= this.end ? this.#replay.positionAt(0) : this.position)
    this.onRest()
  }

  /** Pause at a time. */
  seek(time) {
    if (!this.#replay) return
    this.isPlaying = false
    if (this.#deferred) return this.#defer(() => this.seek(time))
    this.#move(this.#replay.positionAt(Math.min(Math.max(0, time), this.end)))
  }

  /** Pause after the next event, or after the previous one. Without a next event, the position stays. */
  step(direction) {
    if (!this.#replay?.trace.events.length) return
    this.isPlaying = false
    if (this.#deferred) return this.#defer(() => this.step(direction))
    const isPastEvent = this.position.time > this.#replay.positionAfter(this.position.count).time
    const count = direction < 0 && isPastEvent ? this.position.count : Math.max(0, this.position.count + direction)
    const hasEvent = count <= this.#replay.trace.events.length
    this.#move(hasEvent ? {...this.#replay.positionAfter(count), isStep: true} : this.position)
    this.onRest()
  }

  #defer(move) {
    this.#deferred.push(move)
    this.#move(this.position)
  }

  #tick(now) {
    requestAnimationFrame(next => this.#tick(next))
    const seconds = Math.min(0.25, (now - (this.#lastFrame ?? now)) / 1000)
    this.#lastFrame = now
    if (!this.isPlaying || this.#deferred) return
    const speed = byId("speed").matches(".spare") ? 1 : Number(byId("speed").value)
    const time = Math.min(this.end, this.position.time + seconds * this.#replay.pace * speed)
    this.isPlaying = time < this.end
    this.#move(this.#replay.positionAt(time))
    if (!this.isPlaying) this.onRest()
  }

  #move(position) {
    this.position = position
    const decimals = Math.max(0, 1 - Math.floor(Math.log10(this.#replay.trace.step_s) + 0.1))
    const text = `${fixed(position.time, decimals)} s`
    byId("cursor").value = position.time
    if (!this.isPlaying) set(byId("cursor"), {"aria-valuetext": text})
    setText(byId("clock"), text)
    setText(byId("play"), this.isPlaying ? "Pause" : position.time >= this.end ? "Replay" : "Play")
    this.onMove()
  }
}
