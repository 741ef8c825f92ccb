// The workers with their x and α, their links, and the messages between them.

import {isDuring, kindAt} from "./clicks.js"
import {rebuild, set, setText, svg} from "./dom.js"
import {fixed, number, vector} from "./format.js"

const RING = 164
const LABEL_REACH = 207 // a label that is centred further out leaves the viewBox of #graph
const LARGEST_DISC = 33
const DISC_OF_A_PAIR = 62
const MOST_DOTS = 600

// A message glides for at least this share of a step, so that it is visible without latency.
const GLIDE_STEPS = 0.7

// The area of a disc is proportional to α, up to this multiple of the mean weight.
const LARGEST_WEIGHT = 3.5

// Below this fraction of the usual radius, the numbers would cover a disc.
const SMALL_DISC = 0.62

const CENTRE = {x: 0, y: 0}
const NEXT_CLICK = {slow: "stop it", stop: "restart it"}

export class Graph {
  /**
   * Draw into the element `root`. `onClick` is called with the index of a worker, or with the two ends of a link, as
   * an array. Without it, the graph is plain: it has no numbers, and all its discs have one size.
   */
  constructor(root, replay, clicks, onClick) {
    const {trace} = replay
    this.replay = replay
    this.clicks = clicks
    this.isPlain = !onClick
    this.radius = Math.min(trace.start.length === 2 ? DISC_OF_A_PAIR : LARGEST_DISC, (0.66 * Math.PI * RING) / trace.workers)
    this.places = placesOf(trace)
    const hasHub = trace.links.some(link => link[1] === trace.start.length)
    if (hasHub) this.places.push(CENTRE)
    this.decimals = decimalsOf(replay)
    this.faults = new Map(trace.faulty.map(node => [node, faultOf(node, trace.messages)]))
    this.links = replay.links.map(link => this.#link(link, onClick))
    this.nodes = trace.start.map((_, node) => this.#node(node, onClick))
    this.dots = svg("g")
    rebuild(
      root,
      svg("g", {class: trace.links.length > 2 * trace.workers ? "dense" : null}, ...arrowKeyGroup(this.links)),
      hasHub && this.#hub(),
      svg("g", {}, ...arrowKeyGroup(this.nodes)),
      this.dots,
    )
  }

  /** Draw a position. `event` is the event at it, whose nodes and links are marked, or null, or undefined while it plays. */
  show(position, event) {
    const {messages} = this.replay
    const used = (event?.merged ?? []).map(each =>
      [messages[each].sender, messages[each].receiver].sort((a, b) => a - b).join(),
    )
    const cut = new Set(this.replay.cutAt(position.time).map(link => link.join()))
    this.replay.links.forEach((link, index) => {
      const isCut = cut.has(link.join())
      const element = this.links[index]
      const isPresent = index < this.replay.trace.links.length && this.replay.hasLinkAt(link, position.time)
      element.classList.toggle("only-cut", !isPresent)
      element.classList.toggle("cut", isCut)
      element.classList.toggle("used", used.includes(link.join()))
      if (element.hasAttribute("role")) set(element, {"aria-pressed": isCut})
    })
    this.nodes.forEach((element, node) => this.#showNode(element, node, position, event))
    this.dots.replaceChildren(...this.#messageDots(position), ...this.#collectiveDots(position))
  }

  #link(link, onClick) {
    const [from, to] = link.map(node => this.places[node])
    const ends = {x1: from.x, y1: from.y, x2: to.x, y2: to.y}
    const element = svg(
      "g",
      {class: "link"},
      svg("line", {class: "wire", ...ends}),
      svg("line", {class: "reach", ...ends}),
    )
    if (this.isPlain || link[1] >= this.replay.trace.workers) return element
    set(element, {id: `link-${link.join("-")}`, "aria-label": `Cut the link between ${link.join(" and ")}`})
    return asButton(element, () => onClick(link))
  }

  #node(node, onClick) {
    const {trace} = this.replay
    const {x, y} = this.places[node]
    const isServer = node >= trace.workers
    const element = svg(
      "g",
      {class: "node", transform: `translate(${x} ${y})`},
      svg("circle", {class: "halo"}),
      svg("circle", {class: "disc"}),
      svg("text", {class: "value"}),
      svg("text", {class: "value"}),
      svg("text", {class: "weight"}),
      svg("g", {class: "badge"}, svg("rect", {y: -10, height: 20, rx: 10}), svg("text")),
      svg("text", {class: "index"}, this.radius > 8 && !isServer && !this.isPlain && String(node)),
    )
    if (isServer || this.isPlain) return element
    return asButton(set(element, {id: `worker-${node}`}), () => onClick([node]))
  }

  /** Size a disc by its weight, and return its radius. Its halo and its labels always leave room for the numbers. */
  #resize(element, node, alpha) {
    const share = alpha === null || this.isPlain ? 1 : alpha * this.replay.trace.workers
    const r = this.radius * Math.sqrt(Math.min(LARGEST_WEIGHT, Math.max(0, share || 0)))
    const outer = Math.max(r, this.radius)
    const {x, y} = this.places[node]
    const isOnRing = Math.hypot(x, y) > RING / 2 && this.places.length > 2
    const outward = isOnRing ? {x: x / RING, y: y / RING} : {x: 0.38, y: -0.92}
    const scale = this.isPlain ? 2.2 : 1
    const [halo, disc, , , , badge, index] = element.children
    set(disc, {r: r.toFixed(1)})
    set(halo, {r: (outer + Math.min(5, this.radius / 4)).toFixed(1)})

    // A heavy disc would push its labels onto the texts above and below the graph.
    const reach = this.isPlain ? Infinity : LABEL_REACH
    const inView = offset => Math.min(reach - y, Math.max(-reach - y, offset)).toFixed(1)
    const badgeY = inView(badgeSide({y}) * (outer + 8 * scale))
    set(badge, {transform: `translate(${this.isPlain ? x / 3 : 0} ${badgeY}) scale(${scale})`})
    set(index, {x: (outward.x * (outer + 14)).toFixed(1), y: inView(outward.y * (outer + 14))})
    return r
  }

  /** The server of an all-reduce. It has no x, so it is not a node of the trace. */
  #hub() {
    return svg("g", {class: "node hub"}, svg("circle", {class: "disc", r: 30}), svg("text", {"font-size": 14}, "server"))
  }

  #showNode(element, node, {time, count}, event) {
    const {replay} = this
    const {x, alpha} = replay.stateOf(node, count)
    const activity = replay.activityOf(node, time)?.kind
    const badge = this.#badge(node, time, activity)
    const isActing = event?.nodes.some(change => change.node === node)
    const classes = [
      "node",
      activity,
      badge && "marked",
      isActing && "acting",
      replay.trace.faulty.includes(node) && "faulty",
    ]
    set(element, {class: classes.filter(Boolean).join(" "), hue: replay.hue(x)})
    const r = this.#resize(element, node, alpha)
    const [first, second, weight, badgeText] = element.querySelectorAll("text")
    setText(badgeText, badge && node < replay.trace.workers && !this.isPlain ? `${node}: ${badge}` : badge)
    const width = 7.2 * badgeText.textContent.length + 14
    set(badgeText.previousSibling, {x: -width / 2, width})
    if (this.isPlain) return
    const lines = this.#lines(x, alpha)
    const isSmall = r < SMALL_DISC * this.radius
    element.classList.toggle("small", isSmall)
    if (isSmall) moveOutside(lines, r, badge ? badgeSide(this.places[node]) : 0)
    for (const [index, text] of [first, second, weight].entries()) {
      setText(text, lines[index]?.text ?? "")
      if (lines[index]) set(text, {y: lines[index].y, "font-size": lines[index].size})
    }
    if (node < replay.trace.workers && event !== undefined) {
      const action = NEXT_CLICK[kindAt(this.clicks, [node], time)] ?? "slow it down"
      const facts = [x.length && `x ${vector(x)}`, alpha !== null && `α ${number(alpha)}`, badge].filter(Boolean)
      set(element, {"aria-label": `Worker ${node}: ${[...facts, `press to ${action}`].join(", ")}`})
    } else if (node < replay.trace.workers) {
      set(element, {"aria-label": `Worker ${node}: press to slow, stop or restart it`})
    }
  }

  #badge(node, time, activity) {
    const {trace} = this.replay
    if (node >= trace.workers) return "server"
    if (activity === "down") return "stopped"
    if (trace.faulty.includes(node)) return this.faults.get(node)
    const slowdowns = trace.slowdowns.filter(each => each.worker === node && isDuring(each, time))
    const factor = slowdowns.reduce((product, each) => product * each.factor, 1)
    return factor > 1 && this.radius > 8 ? `${number(factor)}× slower` : ""
  }

  /** The texts in a disc: up to two coordinates, and α. A small disc leaves out what does not fit. */
  #lines(x, alpha) {
    const isLarge = this.radius > 28
    const zoom = Math.max(1, this.radius / 42)
    const hasWeight = alpha !== null && isLarge
    const values = this.radius > 9 + 8 * x.length ? x.map(value => fixed(value, this.decimals)) : []
    const tallest = Math.min(zoom * (values.length > 1 ? 14.5 : 21), 0.7 * this.radius)
    const size = Math.min(tallest, (2.7 * this.radius) / Math.max(...values.map(text => text.length), 1))
    const top = -((values.length - 1) * size + (hasWeight ? 15 : 0)) / 2
    const lines = values.map((text, index) => ({text, size: size.toFixed(1), y: top + index * size}))
    const text = `α ${alpha >= 10 ? number(alpha, 2) : fixed(alpha, values.length > 1 ? 2 : 3)}`
    if (hasWeight) lines[2] = {text, size: 12.5 * zoom, y: values.length ? top + (values.length - 0.5) * size + 8 : 0}
    return lines
  }

  #messageDots({time, count}) {
    const glide = GLIDE_STEPS * this.replay.trace.step_s
    const dots = []
    const queues = new Map()
    for (const message of this.replay.messages) {
      if (message.sent > count || dots.length >= MOST_DOTS) break
      const isInFlight = count < message.ended
      const age = time - message.sent_s
      if (message.sender === message.receiver || (!isInFlight && time > message.ended_s + 2 * glide)) continue
      const flight =
        (message.arrived_s ?? (message.fate === "lost" ? message.ended_s : message.sent_s)) - message.sent_s
      const life = message.ended_s - message.sent_s
      const progress = Math.min(1, age / Math.max(flight, life > glide / 3 ? Math.min(glide, life) : glide))
      const isLostOnLink = message.fate === "lost" && message.arrived_s === null && life <= flight
      const hue = this.replay.hue(message.x)
      const r = this.#dotRadius(message.alpha)
      const share = isLostOnLink ? progress / 2 : progress
      const key = `${message.sender} ${message.receiver}`
      const queued = isInFlight && progress === 1 ? (queues.get(key) ?? 0) : 0
      const {x, y} = this.#along(this.places[message.sender], this.places[message.receiver], share, r, queued)
      if (isInFlight) {
        if (progress === 1) queues.set(key, queued + 1)
        dots.push(svg("circle", {class: "message", cx: x, cy: y, r, hue}))
      } else if (message.fate === "lost") {
        dots.push(svg("path", {class: "lost", d: `M${x - 5} ${y - 5}l10 10m0-10l-10 10`}))
      } else if (progress < 1) {
        dots.push(svg("circle", {class: "message past", cx: x, cy: y, r, hue}))
      }
    }
    return dots
  }

  /** During an all-reduce that no cut holds up, a dot glides from each worker to each of its receivers. */
  #collectiveDots({time, count}) {
    const {replay} = this
    const {step_s, workers} = replay.trace
    if (replay.obstaclesAt(time).links.length) return []

    const dots = []
    for (const [sender, receiver] of replay.collectivePairsAt(time)) {
      if (sender >= workers) continue
      const sending = replay.activities[sender].findLast(({kind, from}) => kind === "sending" && from <= time)
      if (!sending) continue
      const progress = (time - sending.from) / Math.max(sending.until - sending.from, GLIDE_STEPS * step_s)
      if (progress >= 1) continue
      const {x, y} = this.#along(this.places[sender], this.places[receiver], progress, 6, 0)
      const hue = replay.hue(replay.stateOf(sender, count).x)
      dots.push(svg("circle", {class: time < sending.until ? "message" : "message past", cx: x, cy: y, r: 6, hue}))
    }
    return dots
  }

  /** The area of a message is proportional to its weight, within limits. */
  #dotRadius(alpha) {
    const usual = Math.max(3.5, this.radius / 5)
    return alpha === null ? usual : usual * Math.min(2, Math.max(0.7, Math.sqrt(2 * alpha * this.replay.trace.workers)))
  }

  /** A point between two discs, on the right-hand side of the link. `queued` messages wait in front of it. */
  #along(from, to, share, r, queued) {
    const length = Math.hypot(to.x - from.x, to.y - from.y)
    const unit = {x: (to.x - from.x) / length, y: (to.y - from.y) / length}
    const margin = Math.min(this.radius + r + 1, length / 2)
    const distance = Math.max(margin, margin + share * (length - 2 * margin) - 7 * queued)
    const aside = this.radius / 6
    return {x: from.x + unit.x * distance - unit.y * aside, y: from.y + unit.y * distance + unit.x * aside}
  }
}

/** Workers stand on a circle, and a pair side by side. Servers, or the hub of a star, stand in its middle. */
function placesOf({start, workers, links}) {
  const isStar = workers > 3 && start.length === workers && links.length === workers - 1
  const hub = isStar ? links[0].find(node => links.every(link => link.includes(node))) : undefined
  const inner = start.map((_, node) => node).filter(node => node >= workers || node === hub || start.length === 1)
  const outer = start.map((_, node) => node).filter(node => !inner.includes(node))
  const places = []
  for (const [nodes, radius] of [
    [outer, start.length === 2 ? 0.8 * RING : RING],
    [inner, inner.length > 1 ? RING / 3 : 0],
  ]) {
    nodes.forEach((node, index) => {
      const angle = (2 * Math.PI * index) / nodes.length - (start.length === 2 ? Math.PI / 2 : 0)
      places[node] = {x: radius * Math.sin(angle), y: -radius * Math.cos(angle)}
    })
  }
  return places
}

/** A faulty worker keeps its own x up to date, so its badge says what it sends instead. */
function faultOf(node, messages) {
  const sent = new Set(messages.filter(message => message.sender === node).map(message => vector(message.x)))
  return sent.size === 1 ? `sends ${[...sent][0]}` : "faulty"
}

/** The decimals that give about three digits to the usual values of a run. */
function decimalsOf({histories, startsApart, trace}) {
  const states = startsApart ? trace.start : histories.flatMap(history => history.slice(0, 200))
  const largest = states.reduce((most, {x}) => Math.max(most, ...x.map(Math.abs)), 0)
  return Math.min(4, Math.max(0, 2 - Math.floor(Math.log10(largest || 1))))
}

function asButton(element, press) {
  const onkeydown = event => {
    if (event.key !== "Enter" && event.key !== " ") return
    event.preventDefault()
    press()
  }
  return set(element, {role: "button", tabindex: -1, onclick: press, onkeydown})
}

/** Make the buttons among `elements` one stop of the Tab key, within which the arrow keys move. */
function arrowKeyGroup(elements) {
  const buttons = elements.filter(element => element.hasAttribute("role"))
  buttons.forEach((button, index) => {
    const onkeydown = event => {
      const move = {ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1}[event.key]
      if (!move) return
      event.preventDefault()
      buttons.at((index + move) % buttons.length).focus()
    }
    const onfocus = () => buttons.forEach(other => set(other, {tabindex: other === button ? 0 : -1}))
    set(button, {tabindex: index ? -1 : 0, onkeydown, onfocus})
  })
  return elements
}

/** A badge stands on the outer side of its disc: 1 is below, and −1 above. */
const badgeSide = ({y}) => (y > 1 ? 1 : -1)

/** Put the coordinates above a disc of this radius, and α below it. If a badge has `takenSide`, all go to the other. */
function moveOutside([first, second, weight], radius, takenSide) {
  const values = [first, second].filter(Boolean)
  for (const line of values) line.size = 0.8 * line.size
  const lines = [...values, weight].filter(Boolean)
  const above = {"-1": [], 0: values, 1: lines}[takenSide]
  const below = lines.slice(above.length)
  stack(above.toReversed(), radius + 1, -1)
  stack(below, radius + 2, 1)
}

/** Place lines one after the other, from a distance outwards. */
function stack(lines, distance, side) {
  for (const line of lines) {
    line.y = side * (distance + line.size / 2)
    distance += line.size
  }
}
