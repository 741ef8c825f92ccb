"""The example of a pretrained model runs, if its libraries and weights are on this machine."""

import sys

import pytest

import gossim
from support.commands import ENVIRONMENT, ROOT
from support.examples import EXAMPLES, copy_examples
from support.files import read_yaml
from support.processes import ran


def test_the_scenario_is_valid():
    scenario = gossim.Scenario.parse(read_yaml((EXAMPLES / "finetune.yaml").read_text(encoding="utf-8")))
    assert list(scenario.arms) == ["local_sgd"]


@pytest.mark.slow
def test_it_lowers_the_loss(tmp_path):
    pytest.importorskip("peft", reason="needs the extra gossim[lora]")
    hub = pytest.importorskip("huggingface_hub")
    if not isinstance(hub.try_to_load_from_cache("distilbert/distilgpt2", "model.safetensors"), str):
        pytest.skip("distilgpt2 is not on this machine, and no test fetches it")
    copy_examples(tmp_path, "finetune.py", "finetune.yaml")
    environment = {**ENVIRONMENT, "PYTHONPATH": str(ROOT), "HF_HUB_OFFLINE": "1"}
    done = ran([sys.executable, "-m", "gossim", "run", "finetune.yaml"], tmp_path, environment)
    assert done.returncode == 0, done.stderr
    losses = gossim.Results.open(tmp_path / "runs" / "finetune").probes["train_loss"]
    assert losses.iloc[-1] < losses.iloc[0]
