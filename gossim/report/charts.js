const dark = matchMedia("(prefers-color-scheme: dark)")
const style = name => getComputedStyle(document.documentElement).getPropertyValue(name).trim()

// With a higher limit, the labels of a logarithmic axis overlap in a small chart.
const MAX_TICKS = {log: 3, linear: 8}

function look(figure) {
  const axis = old => ({...old, automargin: true, gridcolor: style("--grid"), linecolor: style("--soft"),
    zerolinecolor: style("--soft"), exponentformat: "power", nticks: MAX_TICKS[old?.type ?? "linear"],
    title: {...old?.title, standoff: 10}})
  return {...figure.layout, xaxis: axis(figure.layout.xaxis), yaxis: axis(figure.layout.yaxis),
    paper_bgcolor: "rgba(0,0,0,0)", plot_bgcolor: "rgba(0,0,0,0)", margin: {l: 60, r: 15, t: 10, b: 45},
    font: {size: 15, color: style("--text"), family: "system-ui, DejaVu Sans, sans-serif"},
    hoverlabel: {bgcolor: style("--back"), font: {color: style("--text")}},
    showlegend: false}
}

// The ticks that come with a figure suit only its whole range.
function adaptTicks(box) {
  const {tickvals, tickmode, autorange} = box.layout.yaxis
  const wanted = autorange ? "array" : "auto"
  if (tickvals && tickmode !== wanted) Plotly.relayout(box, {"yaxis.tickmode": wanted})
}

let cursorTime = 0
function placeCursors() {
  for (const {box, line} of cursors) {
    const {xaxis, _size} = box._fullLayout
    const x = xaxis.l2p(cursorTime)
    line.hidden = !(x >= 0 && x <= xaxis._length)
    line.style.cssText = `left:${xaxis._offset + x}px;top:${_size.t}px;height:${_size.h}px`
  }
}

const cursors = []
for (const chart of run.charts) {
  const box = document.getElementById(chart.key)
  if (chart.cursor) box.classList.add("cursor")
  Plotly.newPlot(box, chart.figure.data, look(chart.figure), {displayModeBar: false, responsive: true})
  box.on("plotly_relayout", () => adaptTicks(box))
  if (chart.cursor) {
    const line = box.appendChild(document.createElement("div"))
    line.className = "now"
    cursors.push({box, line})
    box.on("plotly_afterplot", placeCursors)
  }
}
dark.addEventListener("change", () => {
  for (const chart of run.charts) Plotly.relayout(chart.key, look(chart.figure))
})

run.arms.forEach((line, index) => {
  const button = document.getElementById("lines").appendChild(document.createElement("button"))
  button.type = "button"
  button.setAttribute("aria-pressed", "true")
  button.append(sample(line), line.name)
  button.addEventListener("click", () => {
    const shown = button.getAttribute("aria-pressed") !== "true"
    button.setAttribute("aria-pressed", shown)
    for (const chart of run.charts) {
      const traces = chart.figure.data.flatMap((trace, n) => trace.meta === index ? [n] : [])
      if (traces.length) Plotly.restyle(chart.key, {visible: shown}, traces)
    }
  })
})

addEventListener("animationtime", ({detail: time}) => {
  cursorTime = time
  placeCursors()
})
