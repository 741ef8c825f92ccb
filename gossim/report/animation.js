// Each frame is computed from the slider's time, so the animation can be played from any position.
const animation = run.animation
if (animation) {
  const SVG = "http://www.w3.org/2000/svg", RADIUS = 38
  const COLOURS = ["#00204c", "#00336f", "#39486b", "#575c6d", "#707173", "#8a8779", "#a69d75", "#c4b56c", "#e4cf5b", "#ffea46"]
  const STATES = {c: "computing", w: "waiting", s: "sending", d: "down", "": "ended"}
  const WORDS = {c: "computing", w: "waiting", s: "in a collective", d: "down", "": "done"}
  const byId = id => document.getElementById(id)
  const make = (name, parent, attributes = {}) => {
    const element = document.createElementNS(SVG, name)
    for (const key in attributes) element.setAttribute(key, attributes[key])
    return parent.appendChild(element)
  }
  const short = value => {
    if (value == null) return "–"
    return Math.abs(value) >= 1e6 ? value.toExponential(1) : String(Number(value.toPrecision(3)))
  }

  // The index of the last element of the sorted array `times` that is <= `time`, or -1.
  function last(times, time) {
    let low = -1, high = times.length - 1
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if (times[middle] <= time) low = middle
      else high = middle - 1
    }
    return low
  }

  const weightAt = (changes, time) => changes ? changes.alpha[Math.max(last(changes.from, time), 0)] || 0 : 0

  function nearestDistance(xy) {
    let least = 2
    for (let i = 0; i < xy.length; i++) for (let j = 0; j < i; j++)
      least = Math.min(least, Math.hypot(xy[i][0] - xy[j][0], xy[i][1] - xy[j][1]))
    return Math.max(least * RADIUS, 4)
  }
  const room = Math.min(...animation.arms.map(arm => nearestDistance(arm.xy)), 34)
  const maxWorkers = Math.max(...animation.arms.map(arm => arm.workers))
  const unit = animation.alpha_max ? room * 0.52 / Math.sqrt(animation.alpha_max) : room * 0.3 * Math.sqrt(maxWorkers)
  const radius = alpha => unit * Math.sqrt(alpha)
  const defaultRadius = radius(1 / maxWorkers)
  const thick = Math.min(1, room / 14) // stroke width, thinner when workers are close together
  const half = RADIUS + (animation.alpha_max ? radius(animation.alpha_max) : defaultRadius) + (animation.arms.some(arm => arm.slow.length) ? 10 : 4)
  const shade = distance => {
    if (distance == null || !animation.distance_max) return 2
    return Math.min(COLOURS.length - 1, Math.floor(Math.sqrt(distance / animation.distance_max) * COLOURS.length))
  }

  function panel(arm) {
    const box = document.createElement("section")
    box.className = "arm"
    const name = box.appendChild(document.createElement("h3"))
    name.append(sample(run.arms.find(line => line.name === arm.name)), arm.name)
    box.appendChild(document.createElement("div")).textContent = arm.sentence
    const state = box.appendChild(document.createElement("p"))
    const svg = box.appendChild(document.createElementNS(SVG, "svg"))
    const total = box.appendChild(document.createElement("div"))
    total.className = "total"
    if (arm.weights) total.innerHTML = '<div class="bar"><i class="held"></i><i class="carried"></i><i class="lost"></i></div><p></p>'
    svg.setAttribute("viewBox", `${-half} ${-half} ${2 * half} ${2 * half}`)
    svg.setAttribute("role", "img")
    svg.style.setProperty("--thick", `${thick}px`)
    byId("arms").append(box)
    const at = arm.xy.map(([x, y]) => [x * RADIUS, y * RADIUS])
    for (const [i, j] of arm.links)
      make("line", svg, {class: "link", x1: at[i][0], y1: at[i][1], x2: at[j][0], y2: at[j][1]})
    for (let node = arm.workers; node < at.length; node++) {
      const [x, y] = at[node]
      make("rect", svg, {class: "disc", x: x - defaultRadius, y: y - defaultRadius, width: 2 * defaultRadius, height: 2 * defaultRadius, fill: "none"})
    }
    const names = make("g", svg)
    const workers = arm.activities.map((_, worker) => {
      const group = make("g", svg, {transform: `translate(${at[worker]})`})
      const disc = make("circle", group, {class: "disc"})
      const ring = make("circle", group, {class: "ring", transform: "rotate(-90)"})
      const c = defaultRadius * 0.7
      make("path", group, {class: "cross", d: `M${-c},${-c}L${c},${c}M${-c},${c}L${c},${-c}`})
      const label = make("text", group)
      if (maxWorkers <= 16) label.textContent = worker
      const slow = arm.slow.includes(worker) ? make("text", names, {class: "slow"}) : null
      if (slow) slow.textContent = `${worker}, slow`
      return {group, disc, ring, label, slow}
    })
    const flights = make("g", svg)
    svg.append(names) // on top
    const ended = arm.messages.ended || arm.messages.there
    const longest = ended.reduce((most, end, n) => Math.max(most, end - arm.messages.sent[n]), 0)
    return {arm, at, svg, state, total, flights, workers, ended, longest, pool: [], sizes: at.map(() => defaultRadius)}
  }

  // Returns the weight of the workers that it has drawn.
  function drawWorkers(shown, time) {
    const {arm} = shown, probe = last(arm.probe_s, time), counts = {}
    let held = 0
    shown.workers.forEach(({group, disc, ring, label, slow}, worker) => {
      const {from, to, what} = arm.activities[worker]
      let index = last(from, time), letter = ""
      if (index >= 0 && time < to[index]) letter = what[index]
      else if (time < arm.end_s) letter = "w"
      counts[letter] = (counts[letter] || 0) + 1
      const alpha = weightAt(arm.weights?.workers[worker], time)
      const size = arm.weights ? radius(alpha) : defaultRadius
      held += alpha
      shown.sizes[worker] = size
      const tint = shade(arm.distance ? arm.distance[Math.max(probe, 0)][worker] : null)
      group.setAttribute("class", `worker ${STATES[letter]}`)
      disc.setAttribute("r", size)
      disc.style.fill = COLOURS[tint]
      label.style.fill = size < 3 ? "var(--text)" : tint < 5 ? "#fff" : "#000"
      const edge = Math.max(size, 2 * thick) + 2 * thick, around = 2 * Math.PI * edge
      ring.setAttribute("r", edge)
      const [x, y] = shown.at[worker]
      slow?.setAttribute("transform", `translate(${x * 1.15},${y + (y > 1 ? 1 : -1) * (edge + 4.5)})`)
      if (letter === "c") {
        const done = (time - from[index]) / (to[index] - from[index])
        ring.style.strokeDasharray = `${done * around} ${around}`
      } else ring.style.strokeDasharray = ""
    })
    const steps = arm.steps[Math.max(probe, 0)], loss = arm.losses?.[Math.max(probe, 0)]
    const over = time >= arm.end_s ? "finished · " : ""
    shown.state.textContent = `${over}${steps.toLocaleString("en")} steps` + (arm.losses ? ` · ${animation.loss} ${short(loss)}` : "")
    const doing = Object.entries(counts).map(([letter, count]) => `${count} ${WORDS[letter]}`).join(", ")
    shown.svg.setAttribute("aria-label", `${arm.name} at ${short(time)} s: ${doing}`)
    return held
  }

  // Returns the weight of the messages that it has drawn. A message with a weight has a dot until it is merged or lost.
  function drawMessages(shown, time, linger) {
    const {arm, at, pool, flights, ended} = shown, {sent, there, from, to, alpha} = arm.messages
    const queues = new Map() // for each worker, the length of the row of messages that wait beside it
    let used = 0, carried = 0
    for (let n = last(sent, time); n >= 0 && sent[n] >= time - shown.longest - linger; n--) {
      const holds = time < ended[n]
      const fade = time <= there[n] ? 1 : Math.max(0, 1 - (time - there[n]) / linger)
      if (!holds && !fade) continue
      const size = alpha ? radius(alpha[n]) : 2 * thick, waits = holds && time >= there[n]
      const [x1, y1, x2, y2] = between(at[from[n]], at[to[n]], shown.sizes[from[n]], shown.sizes[to[n]])
      const share = time >= there[n] ? 1 : (time - sent[n]) / (there[n] - sent[n])
      const x = x1 + share * (x2 - x1), y = y1 + share * (y2 - y1)
      const flight = pool[used++] ||= {trail: make("line", flights, {class: "trail"}), dot: make("circle", flights, {class: "message"})}
      for (const [key, value] of [["x1", x1], ["y1", y1], ["x2", x], ["y2", y]]) flight.trail.setAttribute(key, value)
      flight.trail.style.display = ""
      flight.trail.style.opacity = fade
      flight.dot.style.display = alpha && !holds ? "none" : ""
      flight.dot.style.opacity = alpha ? 0.8 : fade
      let centre = [x, y]
      if (waits) { // towards the middle of the picture, where there is the most room
        const queue = queues.get(to[n]) || 0, towards = Math.hypot(...at[to[n]]) > 1 ? [0, 0] : at[from[n]]
        centre = between(at[to[n]], towards, shown.sizes[to[n]] + queue + size, 0)
        queues.set(to[n], queue + 2 * size)
      }
      flight.dot.setAttribute("cx", centre[0])
      flight.dot.setAttribute("cy", centre[1])
      flight.dot.setAttribute("r", size)
      if (alpha && holds) carried += alpha[n]
    }
    for (let n = used; n < pool.length; n++) pool[n].trail.style.display = pool[n].dot.style.display = "none"
    return carried
  }

  // The bar is not normalized, so an algorithm that creates or destroys weight shows another sum than 1.
  function drawTotal({arm: {weights}, total}, time, held, carried) {
    const parts = [held + weightAt(weights.others, time), carried + weightAt(weights.messages, time), weightAt(weights.lost, time)]
    total.querySelectorAll("i").forEach((part, n) => { part.style.width = `${100 * parts[n]}%` })
    const [workers, messages, lost] = parts.map(part => part.toFixed(3))
    const sum = Number((parts[0] + parts[1] + parts[2]).toFixed(3))
    const name = parts[2] > 0 ? "Σα\u00a0+\u00a0lost" : "Σα"
    total.lastChild.textContent = `${name}\u00a0=\u00a0${sum}: workers\u00a0${workers}, messages\u00a0${messages}, lost\u00a0${lost}`
  }

  // The endpoints of the line between the edges of two discs with radii `first` and `second`.
  function between([x1, y1], [x2, y2], first, second) {
    const length = Math.hypot(x2 - x1, y2 - y1) || 1, dx = (x2 - x1) / length, dy = (y2 - y1) / length
    return [x1 + dx * first, y1 + dy * first, x2 - dx * second, y2 - dy * second]
  }

  // Playback speed in simulated seconds per real second. By default, a typical step plays in about one second,
  // and the whole run in at most about a minute.
  function niceSpeed(seconds) {
    const power = 10 ** Math.floor(Math.log10(seconds))
    return power * [1, 2, 5, 10].findLast(each => each * power <= seconds * 1.3)
  }
  const base = niceSpeed(Math.max(animation.step_s ?? 0, animation.end_s / 45))
  const slider = byId("time"), clock = byId("clock"), play = byId("play"), speed = byId("speed")
  for (const factor of [0.01, 0.02, 0.05, 0.1, 0.2, 0.5, 1, 2, 5, 10]) {
    const option = speed.appendChild(document.createElement("option"))
    option.value = factor * base
    option.textContent = `${Number((factor * base).toPrecision(2))} s per second`
    option.selected = factor === 1
  }
  const digits = Math.max(0, Math.min(9, 2 - Math.floor(Math.log10(base))))
  slider.max = animation.end_s
  slider.step = animation.end_s / 20000
  if (animation.arms.length <= 2) byId("arms").classList.add("few")
  const shown = animation.arms.map(panel)
  let time = slider.value = animation.start_s, running = false, before = 0

  function draw() {
    const linger = 0.5 * speed.value
    for (const each of shown) {
      const held = drawWorkers(each, time)
      const carried = drawMessages(each, time, linger)
      if (each.arm.weights) drawTotal(each, time, held, carried)
    }
    clock.textContent = `${time.toFixed(digits)} s`
    slider.setAttribute("aria-valuetext", `${time.toFixed(digits)} seconds`)
    dispatchEvent(new CustomEvent("animationtime", {detail: time}))
  }
  function tick(now) {
    if (!running) return
    time = Math.min(animation.end_s, time + Math.max(now - before, 0) / 1000 * speed.value)
    before = now
    slider.value = time
    draw()
    if (time >= animation.end_s) stop()
    else requestAnimationFrame(tick)
  }
  function stop() {
    running = false
    play.textContent = "Play"
  }
  function start() {
    if (time >= animation.end_s) time = 0
    running = true
    play.textContent = "Pause"
    before = performance.now()
    requestAnimationFrame(tick)
  }
  play.addEventListener("click", () => running ? stop() : start())
  slider.addEventListener("input", () => { time = Number(slider.value); draw() })
  speed.addEventListener("change", draw)
  addEventListener("keydown", event => {
    if (event.key !== " " || event.target.closest("button, select, summary, a, input:not([type=range])")) return
    event.preventDefault()
    running ? stop() : start()
  })
  addEventListener("resize", () => requestAnimationFrame(draw))

  function legend() {
    const icon = (draw, words) => {
      const item = byId("legend").appendChild(document.createElement("span"))
      const svg = item.appendChild(document.createElementNS(SVG, "svg"))
      svg.setAttribute("viewBox", "-8 -8 16 16")
      svg.setAttribute("aria-hidden", "true")
      draw(svg)
      item.append(words)
    }
    const worker = (state, rest = {}) => svg => {
      const group = make("g", svg, {class: `worker ${state}`})
      make("circle", group, {class: "disc", r: 4, fill: COLOURS[3]})
      make("circle", group, {class: "ring", r: 6, transform: "rotate(-90)", ...rest})
      make("path", group, {class: "cross", d: "M-3,-3L3,3M-3,3L3,-3"})
    }
    const seen = letter => animation.arms.some(arm => arm.activities.some(each => each.what.includes(letter)))
    icon(worker("computing", {"stroke-dasharray": "25 38"}), "computing (the arc shows the step's progress)")
    icon(worker("waiting"), "waiting")
    if (seen("s")) icon(worker("sending"), "in a collective")
    if (seen("d")) icon(worker("down"), "down")
    if (animation.arms.some(arm => arm.messages.sent.length))
      icon(svg => { make("line", svg, {class: "trail", x1: -8, y1: 4, x2: 4, y2: -2}); make("circle", svg, {class: "message", cx: 4, cy: -2, r: 2.6}) },
        animation.arms.some(arm => arm.messages.alpha) ? "message, until it is merged (its area shows its weight α)" : "message")
    if (animation.distance_max) {
      const item = byId("legend").appendChild(document.createElement("span"))
      item.append("distance to the mean model x̄")
      const scale = item.appendChild(document.createElement("span"))
      scale.className = "scale"
      scale.appendChild(document.createElement("i")).style.background = `linear-gradient(90deg, ${COLOURS.join(",")})`
      for (const share of [0, 0.25, 1]) // the colour scale is proportional to the square root
        scale.appendChild(document.createElement("small")).textContent = short(share * animation.distance_max)
    }
  }
  legend()
  const notes = ["The animation shows the first seed. Distances, steps and losses are updated at each probe. The trail of a message stays visible for half a second after it arrives."]
  if (animation.alpha_max) notes.unshift("The area of a disc shows the worker's weight α" + (animation.arms.every(arm => arm.weights) ? "." : "; in arms without weights, all discs are the same size."))
  for (const {name, weights} of animation.arms)
    if (weights?.at_probes) notes.push(`In ${name}, the weights are those of the last probe, and its messages are not drawn to scale: ${weights.at_probes}.`)
  const cut = animation.arms.filter(arm => arm.all_workers > arm.workers)
  if (cut.length) notes.push(`For ${cut.map(arm => `${arm.name} (${arm.all_workers} workers)`).join(", ")}, only the first ${cut[0].workers} workers and the messages between them are shown.`)
  if (animation.left_out) notes.push(`${animation.left_out} more arms are not shown.`)
  byId("animation-note").textContent = notes.join(" ")
  draw()
  if (!matchMedia("(prefers-reduced-motion: reduce)").matches) start()
}
