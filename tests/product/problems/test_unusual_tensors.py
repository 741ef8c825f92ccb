"""Models with skipped or tied parameters, unusual buffers or extra state train as in PyTorch, and can be saved."""

from __future__ import annotations

import json

import pytest
import torch
from safetensors.torch import load_file, save_file
from torch import nn
from torch.nn.functional import cross_entropy, dropout

import gossim
from gossim import InputError, RunError
from support.one_worker import alone, losses, seeded, torch_losses

pytestmark = pytest.mark.system

X = torch.randn(24, 6, generator=torch.Generator().manual_seed(0))
Y = torch.arange(24) % 3


def data():
    return (X, Y), (X, Y)


class Experts(nn.Module):
    """Sends each sample to one of eight experts, and skips the others."""

    def __init__(self, width, zero_gradients):
        super().__init__()
        self.zero_gradients = zero_gradients
        self.gate = nn.Linear(6, 8)
        self.experts = nn.ModuleList(
            nn.Sequential(nn.Linear(6, width), nn.Tanh(), nn.Linear(width, 3)) for _ in range(8)
        )

    def forward(self, x):
        share, chosen = self.gate(x).softmax(1).max(1)
        logits = x.new_zeros(len(x), 3)
        for number, expert in enumerate(self.experts):
            own = chosen == number
            if own.any():
                logits[own] = expert(x[own]) * share[own, None]
        if self.zero_gradients:
            return logits + sum(0 * parameter.sum() for parameter in self.parameters())
        return logits


def experts(width=4, zero_gradients=False):
    return seeded(lambda: Experts(width, zero_gradients))


@pytest.mark.sample("4")
@pytest.mark.parametrize("width", [4, 20_000])
def test_plain_sgd_trains_experts_that_are_sometimes_skipped(width):
    rate = 0.2 / width
    sections = {"workers": 2, "algorithm": {"name": "allreduce"}, "optimizer": {"learning_rate": rate}}
    network = experts(width)
    expected = torch_losses(network, X, Y, optimizer=torch.optim.SGD(network.parameters(), rate))
    assert losses(alone({"name": experts, "width": width}, data, 12, 2, **sections)) == expected


def test_only_the_skipped_parameters_need_plain_sgd():
    network = experts()
    groups = [{"params": network.gate.parameters(), "momentum": 0.9}, {"params": network.experts.parameters()}]
    plain = {"pattern": "experts.*", "optimizer": {"learning_rate": 0.05}}
    described = alone(experts, data, optimizer={"learning_rate": 0.05, "momentum": 0.9, "groups": [plain]})
    assert losses(described) == torch_losses(network, X, Y, optimizer=torch.optim.SGD(groups, 0.05))


@pytest.mark.parametrize("keys", [{"momentum": 0.9}, {"weight_decay": 0.1}, {"name": "adam"}])
def test_an_optimizer_that_moves_a_skipped_parameter_is_rejected(keys):
    with pytest.raises(InputError, match=r"'experts\..*' gets no gradient from some minibatches.*Only plain SGD"):
        gossim.run(alone(experts, data, optimizer={"learning_rate": 0.05, **keys}))


@pytest.mark.slow
def test_explicit_zero_gradients_let_adam_train():
    network = experts(zero_gradients=True)
    described = alone(
        {"name": experts, "zero_gradients": True}, data, optimizer={"name": "adam", "learning_rate": 0.05}
    )
    assert losses(described) == torch_losses(network, X, Y, optimizer=torch.optim.Adam(network.parameters(), 0.05))


class SkipsLate(nn.Linear):
    """Omits its bias for the minibatch that begins with sample 20."""

    def __init__(self):
        super().__init__(6, 3)

    def forward(self, x):
        return x @ self.weight.T if self.training and x[0, 0] == X[20, 0] else super().forward(x)


def test_a_parameter_that_is_skipped_only_later_ends_a_run_with_momentum():
    with pytest.raises(RunError, match="'bias' gets no gradient from some minibatches"):
        gossim.run(alone(SkipsLate, data, optimizer={"learning_rate": 0.05, "momentum": 0.9}))


MATRIX = (torch.arange(36.0).reshape(6, 6) % 4 == 1).float() + torch.eye(6)
BUFFERS = {
    "coo": MATRIX.to_sparse,
    "uncoalesced": lambda: torch.sparse_coo_tensor([[0, 0, 3], [1, 1, 2]], [1.0, 2, 3], (6, 6), check_invariants=True),
    "csr": MATRIX.to_sparse_csr,
    "csc": MATRIX.to_sparse_csc,
    "bsr": lambda: MATRIX.to_sparse_bsr((2, 2)),
    "mkldnn": MATRIX.to_mkldnn,
    "nested": lambda: torch.nested.nested_tensor([MATRIX, MATRIX[:2]], layout=torch.jagged),
    "quantized": lambda: torch.quantize_per_tensor(MATRIX, 0.5, 0, torch.qint8),
    "complex128": lambda: MATRIX.to(torch.complex128),
    "conjugated": lambda: (1j * MATRIX).conj(),
    "bool": MATRIX.bool,
    "uint16": lambda: MATRIX.to(torch.uint16),
    "float8": lambda: MATRIX.to(torch.float8_e4m3fn),
    "bfloat16": MATRIX.bfloat16,
    "float64": lambda: MATRIX.double() / 3,
}
STORED = ["conjugated", "bool", "uint16", "float8", "bfloat16", "float64"]

beta_features = pytest.mark.filterwarnings(
    "ignore:Sparse [A-Z]+ tensor support is in beta", "ignore:.*quantized tensor creation", "ignore:TypedStorage"
)


class Buffered(nn.Module):
    def __init__(self, kind, persistent=True, drops=0.0):
        super().__init__()
        self.drops = drops
        self.linear = seeded(lambda: nn.Linear(6, 6))
        self.register_buffer("matrix", BUFFERS[kind](), persistent)

    def forward(self, x):
        x = self.linear(x)
        if self.matrix.is_sparse or self.matrix.layout == torch.sparse_csr:
            return dropout(torch.sparse.mm(self.matrix, x.T).T, self.drops, self.training)
        matrix = self.matrix.unbind()[0] if self.matrix.is_nested else self.matrix.to_dense()
        if matrix.is_quantized:
            matrix = matrix.dequantize()
        if matrix.is_complex():
            matrix = matrix.real + matrix.imag
        return x @ matrix.to(x.dtype)


@beta_features
@pytest.mark.sample("csr")
@pytest.mark.filterwarnings("ignore:There is a performance drop")  # as an error, it would rule out vmap
@pytest.mark.parametrize("kind", BUFFERS)
def test_any_buffer_trains_as_in_pytorch(kind):
    described = alone({"name": Buffered, "kind": kind}, data, 12, 2, workers=2, algorithm={"name": "allreduce"})
    assert losses(described) == torch_losses(Buffered(kind), X, Y)


def test_random_layers_after_a_sparse_buffer_are_seeded():
    described = alone({"name": Buffered, "kind": "coo", "drops": 0.5}, data)
    assert losses(described) == losses(described) != torch_losses(Buffered("coo"), X, Y)


@beta_features
@pytest.mark.sample("complex128", "conjugated")
@pytest.mark.parametrize("kind", BUFFERS)
def test_a_buffer_is_saved_or_rejected_before_training(kind, tmp_path):
    model = {"name": Buffered, "kind": kind}
    if kind not in STORED:
        with pytest.raises(InputError, match=r"'matrix' is .* cannot store; .* persistent=False"):
            gossim.run(alone(model, data, save_models="mean"), tmp_path / "run")
        assert not (tmp_path / "run").exists()
        model["persistent"] = False
    results = gossim.run(alone(model, data, save_models="mean"), tmp_path / "run")
    plain = Buffered(kind, kind in STORED)
    plain.load_state_dict(load_file(results.model_path("arm")))
    for network in (plain, results.model("arm")):
        assert cross_entropy(network(X), Y).item() == pytest.approx(results.probes["test_loss"].iloc[-1])


class Scaled(nn.Linear):
    """Keeps its scale as extra state, and stores its weight transposed."""

    def __init__(self, scale=2.0, as_tensor=True):
        super().__init__(6, 3)
        self.scale = scale
        self.as_tensor = as_tensor

    def forward(self, x):
        return self.scale * super().forward(x)

    def get_extra_state(self):
        return torch.tensor(self.scale) if self.as_tensor else {"scale": self.scale}

    def set_extra_state(self, state):
        self.scale = float(state) if self.as_tensor else state["scale"]

    def _save_to_state_dict(self, destination, prefix, keep_vars):
        super()._save_to_state_dict(destination, prefix, keep_vars)
        destination["weight"] = destination["weight"].T.clone()

    def _load_from_state_dict(self, state, *arguments):
        super()._load_from_state_dict({**state, "weight": state["weight"].T}, *arguments)


def test_a_state_dict_that_the_model_computes_is_saved_and_loaded(tmp_path):
    results = gossim.run(alone(Scaled, data, save_models="mean"), tmp_path)
    final = pytest.approx(results.probes["test_loss"].iloc[-1])
    plain = Scaled(scale=7.0)
    plain.load_state_dict(load_file(results.model_path("arm")))
    assert cross_entropy(plain(X), Y).item() == final
    start = {"start_from": str(results.model_path("arm"))}
    assert losses(alone({"name": Scaled, "scale": 7.0}, data, problem=start))[0] == final


def test_extra_state_that_is_no_tensor_is_reported(caplog):
    results = gossim.run(alone({"name": Scaled, "as_tensor": False}, data, save_models="mean"))
    assert "the files will lack [_extra_state]" in caplog.text
    assert cross_entropy(results.model("arm")(X), Y).item() == pytest.approx(results.probes["test_loss"].iloc[-1])


def test_a_start_is_rejected_by_its_header(tmp_path, monkeypatch):
    """Only the names in the header are compared, so no tensor of the file is read."""
    header = json.dumps({"block.w1": {"dtype": "F32", "shape": [4], "data_offsets": [0, 16]}}).encode()
    path = tmp_path / "model.safetensors"
    path.write_bytes(len(header).to_bytes(8, "little") + header + bytes(16))
    monkeypatch.setattr("gossim.problems.model_file.deserialized", lambda *_: pytest.fail("the tensors were read"))
    with pytest.raises(InputError, match=r"'block\.w1', which the model does not have.* in your factory"):
        gossim.run(alone(experts, data, problem={"start_from": str(path)}))
    with pytest.raises(InputError, match=r"is a directory.* in your factory"):
        gossim.run(alone(experts, data, problem={"start_from": str(tmp_path)}))


@pytest.mark.parametrize(("matrix", "message"), [(MATRIX / 2, "cannot hold"), (1j * MATRIX, "is torch.complex64")])
def test_a_start_is_not_truncated(matrix, message, tmp_path):
    save_file(Buffered("bool").state_dict() | {"matrix": matrix}, tmp_path / "start")
    with pytest.raises(InputError, match=message):
        gossim.run(alone({"name": Buffered, "kind": "bool"}, data, problem={"start_from": str(tmp_path / "start")}))


def tied():
    network = seeded(lambda: nn.Sequential(nn.Linear(6, 6), nn.Tanh(), nn.Linear(6, 6)))
    network[2].weight = network[0].weight
    return network


def test_a_pattern_that_names_only_a_tied_tensor_is_explained():
    optimizer = {"learning_rate": 0.05, "groups": [{"pattern": "2.weight", "learning_rate": 0}]}
    with pytest.raises(InputError, match=r"'2\.weight' is tied to '0\.weight'.*; use 0\.weight"):
        gossim.run(alone(tied, data, optimizer=optimizer))


@pytest.mark.parametrize(("layer", "warned"), [("0", False), ("2", True)])
def test_patterns_select_from_named_parameters(layer, warned, caplog):
    network = tied()
    others = [parameter for name, parameter in network.named_parameters() if not name.startswith(layer)]
    optimizer = {"learning_rate": 0.05, "groups": [{"pattern": f"{layer}.*", "learning_rate": 0}]}
    expected = torch_losses(network, X, Y, optimizer=torch.optim.SGD(others, 0.05))
    assert losses(alone(tied, data, optimizer=optimizer)) == expected
    assert ("so this group does not apply to it" in caplog.text) == warned
