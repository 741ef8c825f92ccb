"""The interactive lab: a page with sliders that reruns a shortened scenario and redraws its figures."""
