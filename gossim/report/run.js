"use strict"
const run = JSON.parse(document.getElementById("run").textContent)

// A legend swatch: a short line with an arm's colour and dash pattern.
const DASHES = {solid: "", dash: "9 6", dot: "2.5 4", dashdot: "9 4 2.5 4", longdash: "15 5", longdashdot: "15 5 2.5 5"}
function sample(line) {
  const holder = document.createElement("span")
  holder.innerHTML = `<svg class="sample" viewBox="0 0 44 10" aria-hidden="true"><line x1="1" y1="5" x2="43" y2="5"/></svg>`
  const drawn = holder.querySelector("line")
  drawn.style.stroke = line.color
  drawn.style.strokeDasharray = DASHES[line.dash]
  return holder.firstChild
}
