"""The example of a pretrained model runs, if its libraries and weights are on this machine."""

import os
import re
import runpy
import subprocess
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


@pytest.mark.system
def test_the_guide_shows_what_its_program_prints(folder, capsys):
    page = (ROOT / "docs" / "guides" / "fine_tuning.md").read_text("utf-8")
    program, with_features = re.findall(r"```python\n(.*?)```", page, re.DOTALL)
    (answer,) = re.findall(r"```text\n(.*?)```", page, re.DOTALL)

    (folder / "clinics.py").write_text(program + with_features, "utf-8")
    runpy.run_path("clinics.py", run_name="__main__")
    before, found, after = capsys.readouterr().out.partition(answer)
    assert found, before
    assert "of each site" in after
    assert (folder / "sites.png").exists()


@pytest.mark.system
def test_the_example_on_sites_leads_to_an_adapter_and_a_cost(tmp_path):
    pytest.importorskip("peft", reason="needs the extra gossim[lora]")
    copy_examples(tmp_path, "sites.py")
    search_path = os.pathsep.join([str(ROOT), *sys.path])
    command = [sys.executable, "sites.py"]
    done = subprocess.run(
        command,
        cwd=tmp_path,
        env=ENVIRONMENT | {"PYTHONPATH": search_path},
        capture_output=True,
        text=True,
        timeout=1800,
    )
    assert done.returncode == 0, done.stderr
    assert "The initial test loss is" in done.stdout
    assert "Name: cost" in done.stdout

    results = gossim.Results.open(tmp_path / "runs" / "sites")
    assert len(results.sites) == 3 * 2 * 4
    assert (tmp_path / "adapter" / "adapter_model.safetensors").stat().st_size < 10**6
    assert sum(path.stat().st_size for path in (tmp_path / "runs").rglob("*")) < 20 * 10**6
