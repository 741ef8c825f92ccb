"""A CPU computes a scenario with `dtype: tf32` in float32, and a GPU does not reuse that work."""

from pathlib import Path

import pytest
import yaml

import gossim
from support.scenarios import BASE
from support.stored import succeed

TF32 = BASE | {"dtype": "tf32", "until": {"steps": 3}}


def test_a_cpu_computes_in_float32_and_says_so(caplog):
    probes = gossim.run(TF32).probes
    assert "the CPU computes in float32" in caplog.text
    assert probes.equals(gossim.run(TF32 | {"dtype": "float32"}).probes)


@pytest.mark.system
@pytest.mark.parametrize("command", ["run s.yaml", "run s.yaml --out out", "sweep swept.yaml"])
def test_a_gpu_computes_again_what_a_cpu_has_rehearsed(command, folder, pretend, computed):
    data = TF32 | {"device": "auto"}
    Path("s.yaml").write_text(yaml.safe_dump(data), encoding="utf-8")
    Path("swept.yaml").write_text(yaml.safe_dump(data | {"sweep": {"workers": [2]}}), encoding="utf-8")

    succeed(f"{command} --jobs 1")
    pretend.gpu()
    succeed(f"{command} --jobs 1")
    succeed(f"{command} --jobs 1")
    assert [task.identity.device for task in computed] == ["cpu", "cuda"]
