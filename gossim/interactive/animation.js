// A frame that shows `model.page`, and is as high as this page asks.
export function render({model}) {
  const frame = document.createElement("iframe")
  frame.title = "The run, as it happens"
  frame.style.cssText = "display: block; width: 100%; border: 0"
  const show = () => { frame.srcdoc = model.page }
  addEventListener("message", ({source, data}) => {
    if (source === frame.contentWindow) frame.style.height = `${data.animationHeight + 1}px`
  })
  model.on("page", show)
  show()
  return frame
}
