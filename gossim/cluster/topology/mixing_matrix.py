"""Topologies that are given as mixing matrices."""

from __future__ import annotations

from typing import Literal, Self

from pydantic import field_validator, model_validator

from ...base.errors import InputError
from ...base.files import trust
from ...base.validation.fields import FileName, scalar_or_per_worker
from ...base.validation.violations import rule_error
from ...readers.from_file import FromFile, Reading
from ...readers.matrices.entries import SparseMatrix
from ...readers.matrices.labels import Labelled
from ...readers.matrices.mixing import in_one_order, read_weights
from .base import Topology, TopologySettings
from .by_matrices import Fixed, Periodic
from .given_weights import HOW_TO_SPLIT, GivenWeights, asymmetry, unreached
from .inline import Inline, inline_matrices
from .mixing import graph_of, metropolis_hastings, uniform

FileNames = scalar_or_per_worker(FileName)


class MixingMatrix(TopologySettings, FromFile):
    """Your own mixing matrix W, from a `file` or inline as `matrix`. Row i holds the weights that worker i applies.

    Worker j sends to worker i if W_ij is not 0. Weights may be negative. If you give several matrices or files, each
    round uses the next one.

    Attributes:
        file: The path of a file with the matrix W, or a list of files that are used in turn. Give either this key or
            `matrix`.
        matrix: The matrix W as an inline list of rows, or a list of matrices that are used in turn, in place of `file`.
        weighted: Whether the entries are used as weights. If false, they only mark the links, which get
            `metropolis_hastings` weights, or `uniform` ones on a directed graph.
        must_average: Whether the columns must sum to 1 and the graph must be connected. If false, the workers may
            converge to a value other than their mean, or may never agree.
    """

    name: Literal["mixing_matrix"] = "mixing_matrix"
    file: FileNames | None = None  # type: ignore[valid-type]
    matrix: Inline = None
    weighted: bool = True
    must_average: bool = True

    @field_validator("matrix")
    @classmethod
    def _check_matrix(cls, matrix: Inline) -> Inline:
        try:
            if matrix is not None:
                inline_matrices(matrix)
        except InputError as error:
            raise rule_error(str(error)) from None
        return matrix

    @model_validator(mode="after")
    def _check_one_source(self) -> Self:
        if bool(self.file) == (self.matrix is not None):
            raise rule_error("must have exactly one of file and matrix; an arm can set the other to null")
        return self

    def _files(self) -> tuple[str, ...]:
        return (self.file,) if isinstance(self.file, str) else self.file or ()

    def read(self) -> Reading[tuple[SparseMatrix, ...]]:
        if self.matrix is not None:
            return Reading(inline_matrices(self.matrix), [])
        matrices: list[Labelled[SparseMatrix]] = []
        notes: list[str] = []
        for file in self._files():
            reading = read_weights(file)
            matrices += reading.content
            notes += reading.notes
            if direction := _direction(file, [matrix for matrix, _ in reading.content]):
                notes.append(direction)
        return Reading(tuple(in_one_order(", ".join(self._files()), matrices, notes)), notes)

    def labelled_inputs(self) -> dict[str, tuple[str, ...]]:
        for file in self._files():
            for _, labels in read_weights(file).content:
                if labels:
                    return {file: labels}
        return {}

    def _stated(self) -> tuple[SparseMatrix, ...]:
        """Return the matrices as they are given; none if they are in files that may not be opened."""
        return self.read().content if trust.current_trust().files or not self.file else ()

    def _matrices(self) -> list[SparseMatrix]:
        stated = self.read().content
        if self.weighted:
            return list(stated)
        directed = self.is_directed
        return [(uniform if directed else metropolis_hastings)(graph_of(matrix, directed)) for matrix in stated]

    @property
    def gives_weights(self) -> bool:
        return self.weighted

    def given_weights(self, workers: int) -> GivenWeights:
        return GivenWeights(self._matrices, workers, "weighted: false", must_average=self.must_average)

    @property
    def is_directed(self) -> bool:
        return any(
            asymmetry(matrix if self.weighted else matrix.with_values(matrix.values != 0)) for matrix in self._stated()
        )

    @property
    def is_static(self) -> bool:
        return len(self._stated()) == 1

    def multi_worker_incompatibility(self, workers: int) -> str | None:
        matrices = self.read().content
        for number, matrix in enumerate(matrices):
            if matrix.size != workers:
                which = f"matrix {number} of the sequence" if len(matrices) > 1 else "the matrix"
                return f"{which} has {matrix.size} rows, but there are {workers} workers"
        apart = unreached(matrices) if self.must_average and not self.weighted else None
        if apart:
            return f"the graph is not connected: {apart}; {HOW_TO_SPLIT}"
        return None

    def unfit_to_average(self, undirected: bool = False) -> str | None:
        if self.weighted:
            return None  # `unfit_weights` checks the matrices, and names the row
        rule = GivenWeights(self._matrices, 0, "", must_average=self.must_average)
        return super().unfit_to_average(undirected) or rule.unfit("average", undirected)

    def mean_degree(self, workers: int) -> float:
        links = [len(matrix.values) / matrix.size - (matrix.diagonal() != 0).mean() for matrix in self._stated()]
        return float(sum(links) / len(links)) if links and workers > 1 else 0.0

    def build(self, workers: int, seed: int) -> Topology:
        import networkx as nx

        matrices = self._matrices() if workers > 1 else [uniform(nx.empty_graph(1))]
        return (Fixed if len(matrices) == 1 else Periodic)(self, seed, matrices)


def _direction(file: str, matrices: list[SparseMatrix]) -> str | None:
    """Return a note on the direction in which a file is read, with an example from it, unless it is symmetric."""
    for matrix in matrices:
        if asymmetry(matrix):
            excess = matrix.with_values(abs(matrix.values)).minus_transposed().without_zeros()
            example = ""
            if len(excess.values):
                largest = excess.values.argmax()
                i = excess.rows[largest]
                j = excess.columns[largest]
                example = f": worker {i} gives the weight {matrix.at(i, j):.6g} to what {j} sends"
            return f"{file}: is not symmetric, and is read as x ← Wx: rows are receivers, columns senders{example}"
    return None
