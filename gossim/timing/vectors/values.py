"""The classes `Vector` and `Scalar`.

A vector is a short sum of scaled rows, which becomes one `Combine` when a row is needed. Terms are merged only where
this gives the same rounding as one operation at a time, so logging or reading a value changes no other number. A scalar
is an `Expression` of rows, so that a norm needs no row of its own.
"""

from __future__ import annotations

import inspect
import math
import operator
import weakref
import zlib
from collections.abc import Callable
from numbers import Real
from typing import Any, NoReturn, Self, TypeAlias

from ...base.errors import AlgorithmError, user_location
from ...program import MANY_TERMS, Row
from ...program.expressions import Code, Expression, MapFunction, Request
from .closures import callback_of
from .leases import Lease, Leases

Operand: TypeAlias = "Value | float"
Terms = tuple[tuple[float, Lease], ...]

MAX_ROWS = 4
MAX_CODE = 48
"""A scalar whose expression has more input rows, or more instructions, is stored in a row."""

HINTS = {
    "clone": "it is immutable, so `u = v` is enough",
    "copy": "it is immutable, so `u = v` is enough",
    "detach": "it has no autograd history, so use it as it is",
    "item": "write `yield from w.read(value)`",
    "numpy": "write `yield from w.read(value)`",
    "tolist": "write `yield from w.read(value)`",
    "shape": "the number of parameters is `w.dim`, and the shapes of the model's tensors are `w.shapes`",
}
"""What to write instead of some attributes of a tensor."""


UFUNCS: dict[str, Callable[..., Any]] = {
    "add": operator.add,
    "subtract": operator.sub,
    "multiply": operator.mul,
    "divide": operator.truediv,
    "power": operator.pow,
    "negative": operator.neg,
    "absolute": operator.abs,
    "square": lambda value: value * value,
    "sqrt": operator.methodcaller("sqrt"),
    "sign": operator.methodcaller("sign"),
    "maximum": lambda first, second: _compute(Code.MAXIMUM, first, second),
    "minimum": lambda first, second: _compute(Code.MINIMUM, first, second),
    **dict.fromkeys(("less", "less_equal", "greater", "greater_equal", "equal", "not_equal"), operator.lt),
}
"""The functions of NumPy that accept values. A comparison raises the error that says to read the value."""


class Value:
    """The operations that vectors and scalars share. The result is a vector if any operand is one."""

    __slots__ = ("leases",)
    leases: Leases

    def parts(self) -> tuple[Expression, tuple[Lease, ...]]:
        """Return an expression for this value, and its input rows."""
        raise NotImplementedError

    def lease(self) -> Lease:
        """Return a row that holds this value."""
        raise NotImplementedError

    def __add__(self, other: Operand) -> Any:
        return _compute(Code.ADD, self, other)

    def __radd__(self, other: Operand) -> Any:
        return self + other

    def __sub__(self, other: Operand) -> Any:
        return _compute(Code.SUBTRACT, self, other)

    def __rsub__(self, other: Operand) -> Any:
        return _compute(Code.SUBTRACT, other, self)

    def __mul__(self, other: Operand) -> Any:
        return _compute(Code.MULTIPLY, self, other)

    def __rmul__(self, other: Operand) -> Any:
        return self * other

    def __truediv__(self, other: Operand) -> Any:
        return _compute(Code.DIVIDE, self, other)

    def __rtruediv__(self, other: Operand) -> Any:
        return _compute(Code.DIVIDE, other, self)

    def __pow__(self, other: Operand) -> Any:
        return _compute(Code.POWER, self, other)

    def __rpow__(self, other: Operand) -> Any:
        return _compute(Code.POWER, other, self)

    def __neg__(self) -> Any:
        return self * -1.0

    def __pos__(self) -> Self:
        return self

    def __abs__(self) -> Any:
        return self.abs()

    def sqrt(self) -> Any:
        """Return the square root of each element."""
        return _compute(Code.SQRT, self)

    def abs(self) -> Any:
        """Return the absolute value of each element."""
        return _compute(Code.ABS, self)

    def sign(self) -> Any:
        """Return −1, 0 or 1 for each element."""
        return _compute(Code.SIGN, self)

    def clamp(self, min: Operand | None = None, max: Operand | None = None) -> Any:
        """Limit each element to the range from `min` to `max`. Either may be left out."""
        result = self if min is None else _compute(Code.MAXIMUM, self, min)
        return result if max is None else _compute(Code.MINIMUM, result, max)

    def map(self, function: Callable[..., Any], *others: Operand) -> Any:
        """Return `function(self, *others)`, computed on the flat tensors of one worker.

        The function runs later, with the values that its variables have now. It may modify its arguments and draw
        from the global random generators, which are seeded. It must not keep state between calls.

        Args:
            function: The function to apply. It receives each vector as a tensor of shape `(dim,)`, each scalar as a
                zero-dimensional tensor, and Python numbers unchanged. It must return a tensor with the shape of its
                first argument.
            *others: Further arguments.
        """
        lease = _map(function, (self, *others), reduces=isinstance(self, Scalar))
        return Scalar.stored_in(lease) if isinstance(self, Scalar) else Vector.stored_in(lease)

    def _has_no_number(self, *_: object) -> NoReturn:
        kind = type(self).__name__.lower()
        name, example = ("v", "v.norm()") if isinstance(self, Vector) else ("s", "s")
        raise AlgorithmError(
            f"a {kind} has no value until it is read: write `(yield from w.read({example}))` to compare or convert "
            f"it, `{name}.clamp(min, max)` to limit it, or `{name}.map(function)` to apply a function"
        )

    __bool__ = __float__ = __int__ = __index__ = __round__ = __floor__ = __ceil__ = _has_no_number
    __lt__ = __le__ = __gt__ = __ge__ = __eq__ = __ne__ = _has_no_number
    __hash__ = object.__hash__

    def _is_no_tensor(self, *_: object, **options: object) -> NoReturn:
        raise AlgorithmError(
            f"a {type(self).__name__.lower()} is not a tensor: apply indexing and the functions of torch with "
            "`v.map(function)`, as in `v.map(torch.tanh)`, or get its numbers with `yield from w.read(v)`"
        )

    __getitem__ = __setitem__ = __iter__ = __len__ = __array__ = _is_no_tensor

    def __array_ufunc__(self, ufunc: Any, method: str, *operands: Any, **options: Any) -> Any:
        """Compute a function of NumPy, such as `np.sign(v)`. NumPy also calls this for `np.float64(2) * v`."""
        if ufunc.__name__ not in UFUNCS or method != "__call__" or options:
            raise AlgorithmError(
                f"NumPy's `{ufunc.__name__}` cannot take a {type(self).__name__.lower()}: use torch inside "
                "`v.map(function)`, as in `v.map(torch.tanh)`"
            )
        function = UFUNCS[ufunc.__name__]
        return function(*[item if isinstance(item, Value) else as_number(_item_of(item)) for item in operands])

    @classmethod
    def __torch_function__(cls, function: Any, *_: object, **options: object) -> NoReturn:
        raise AlgorithmError(
            f"torch's `{function.__name__}` cannot take a {cls.__name__.lower()} directly: use torch inside "
            "`v.map(function, *others)`, as in `v.map(torch.tanh)` or `v.map(lambda t: t * mask)`"
        )

    def __getattr__(self, name: str) -> NoReturn:
        if name.endswith("_"):
            hint = "it is immutable; assign the result instead, as in `v = v + u`"
        else:
            hint = HINTS.get(name, f"for a method of a tensor, write `v.map(lambda t: t.{name}())`")
        raise AttributeError(f"{user_location()}: a {type(self).__name__.lower()} has no attribute '{name}': {hint}")

    def __copy__(self) -> Self:
        return self

    def __deepcopy__(self, memo: object) -> Self:
        return self

    def __repr__(self) -> str:
        return f"<{type(self).__name__}: use w.print(...) to see its value>"

    def __format__(self, specification: str) -> str:
        return repr(self)


class Vector(Value):
    """An immutable vector with one element for each parameter of the model.

    `+`, `-`, `*`, `/` and `**` are elementwise, with vectors, scalars and Python numbers.

    Attributes:
        size_bytes: The vector's size on the network if it is compressed, and otherwise None.
    """

    __slots__ = ("__weakref__", "is_inlined", "size_bytes", "terms")

    def __init__(self, leases: Leases, terms: Terms, size_bytes: int | None = None):
        self.leases = leases
        self.terms = terms
        self.size_bytes = size_bytes
        self.is_inlined = False  # whether its terms are part of another sum
        if leases.sums is not None and len(terms) > 1:
            leases.sums.append(weakref.ref(self))

    @classmethod
    def stored_in(cls, lease: Lease) -> Vector:
        return cls(lease.leases, ((1.0, lease),))

    def lease(self) -> Lease:
        terms = self.terms
        if len(terms) == 1 and terms[0][0] == 1:
            return terms[0][1]
        lease = self.leases.combine(terms)
        if len(terms) > 1:  # a single term is kept, because a later sum rounds its product differently
            self.terms = ((1.0, lease),)
        return lease

    def write_to(self, row: int) -> None:
        """Set `row` to this vector."""
        self.leases.program.combine(row, [(coefficient, lease.row) for coefficient, lease in self.terms])

    def parts(self) -> tuple[Expression, tuple[Lease, ...]]:
        return _VECTOR, (self.lease(),)

    def __add__(self, other: Operand) -> Any:
        if type(other) is Vector:
            return self._plus(other, 1.0)
        if type(other) is int and other == 0:  # the start of Python's `sum`
            return self
        return _compute(Code.ADD, self, other)

    def __sub__(self, other: Operand) -> Any:
        if type(other) is Vector:
            return self._plus(other, -1.0)
        return _compute(Code.SUBTRACT, self, other)

    def __mul__(self, other: Operand) -> Any:
        if isinstance(other, Value):
            return _compute(Code.MULTIPLY, self, other)
        return self._times(as_number(other))

    __rmul__ = __mul__

    def __truediv__(self, other: Operand) -> Any:
        if isinstance(other, Value):
            return _compute(Code.DIVIDE, self, other)
        return self._times(1 / as_number(other))

    def __matmul__(self, other: Vector) -> Scalar:
        return self.dot(other)

    def _times(self, factor: float) -> Vector:
        terms = self.terms
        if len(terms) > 1:
            if factor == 1:
                return self
            if _is_exact(factor) and not self.is_inlined:
                self.is_inlined = True
                return Vector(self.leases, tuple([(factor * coefficient, lease) for coefficient, lease in terms]))
            return Vector(self.leases, ((factor, self.lease()),))

        if not terms:
            return Vector(self.leases, ())
        coefficient, lease = terms[0]
        return Vector(self.leases, ((factor * coefficient, lease),))

    def _plus(self, other: Vector, sign: float) -> Vector:
        """Append `sign` · `other` as a single term. A `Combine` adds its terms from left to right.

        A sum that is used again gets a row, so that its terms are not added once more in every use.
        """
        if other.leases is not self.leases:
            raise AlgorithmError(FROM_ANOTHER_RUN)

        if len(other.terms) > 1:
            other.lease()
        count = len(self.terms)
        if count >= MANY_TERMS or (count > 1 and self.is_inlined):
            self.lease()
        self.is_inlined = True

        if not other.terms:
            return Vector(self.leases, self.terms)
        coefficient, lease = other.terms[0]
        last = ((sign * coefficient, lease),)
        if count == 1 and self.terms[0][0] != 1 and _is_exact(coefficient):
            return Vector(self.leases, last + self.terms)
        return Vector(self.leases, self.terms + last)

    def norm(self, p: float = 2) -> Scalar:
        """Return the p-norm (Σ |v_i|^p)^(1/p), by default the Euclidean norm. `p` must be positive, or `math.inf`."""
        if p == 2:
            return self._reduced(Code.NORM)
        if not (isinstance(p, Real) and p > 0):
            raise AlgorithmError(f"`norm` takes a positive number or `math.inf`, but got {p!r:.60}")
        norm: Scalar = self.abs().max() if p == math.inf else (self.abs() ** p).sum() ** (1 / p)
        return norm

    def dot(self, other: Vector) -> Scalar:
        """Return the inner product with another vector."""
        operands = (self.lease(), as_vector(other, "`dot`", self.leases).lease())
        return Scalar(self.leases, Expression((Code.VECTOR, Code.VECTOR, Code.MULTIPLY, Code.SUM), ()), operands)

    def sum(self) -> Scalar:
        """Return the sum of the elements."""
        return self._reduced(Code.SUM)

    def mean(self) -> Scalar:
        """Return the mean of the elements."""
        return self._reduced(Code.MEAN)

    def max(self) -> Scalar:
        """Return the largest element."""
        return self._reduced(Code.MAX)

    def min(self) -> Scalar:
        """Return the smallest element."""
        return self._reduced(Code.MIN)

    def _reduced(self, code: Code) -> Scalar:
        return Scalar(self.leases, Expression((Code.VECTOR, code), ()), (self.lease(),))

    def reduce(self, function: Callable[..., Any], *others: Operand) -> Scalar:
        """Like `map`, for a function that returns one number, such as `torch.median`."""
        return Scalar.stored_in(_map(function, (self, *others), reduces=True))

    def map_tensors(self, function: Callable[..., Any], *others: Operand) -> Vector:
        """Like `map`, but call the function once for each trainable tensor of the model, in that tensor's shape."""
        return Vector.stored_in(_map(function, (self, *others), by_tensor=True))


class Scalar(Value):
    """A lazily computed number, such as the norm of a vector.

    It supports the same arithmetic as a vector, and can be a coefficient of one. To compare it, read it with
    `yield from w.read(scalar)`.
    """

    __slots__ = ("expression", "operands", "reading")

    def __init__(self, leases: Leases, expression: Expression, operands: tuple[Lease, ...]):
        self.leases = leases
        self.expression = expression
        self.operands = operands
        self.reading: Reading | None = None

    @classmethod
    def stored_in(cls, lease: Lease) -> Self:
        return cls(lease.leases, _SCALAR, (lease,))

    @classmethod
    def constant(cls, leases: Leases, number: float) -> Scalar:
        return cls(leases, Expression((Code.NUMBER,), (number,)), ())

    def parts(self) -> tuple[Expression, tuple[Lease, ...]]:
        if len(self.operands) > MAX_ROWS or len(self.expression.code) > MAX_CODE:
            self.lease()
        return self.expression, self.operands

    def lease(self) -> Lease:
        if self.expression != _SCALAR:
            operands = self.operands or (self.leases.combine(()),)  # an operation takes its size from an input
            self.operands = (self.leases.apply(self.expression, operands),)
            self.expression = _SCALAR
        return self.operands[0]

    def settle(self, number: float) -> None:
        """Replace the expression by its known value, which frees its rows."""
        self.expression = Expression((Code.NUMBER,), (number,))
        self.operands = ()


_VECTOR = Expression((Code.VECTOR,), ())
_SCALAR = Expression((Code.SCALAR,), ())

FROM_ANOTHER_RUN = "this vector belongs to another run: keep state in the variables of `worker`, not in the class"


class Reading:
    """A request, and its `value` once it is known. Until then, it keeps its rows and the callbacks `then`."""

    __slots__ = ("operands", "request", "then", "value")

    def __init__(self, value: Vector | Scalar):
        self.request, self.operands = request_of(value)
        self.value: Any = None
        self.then: list[Callable[[Any], None]] = []


def _item_of(number: Any) -> Any:
    """Return a NumPy number as a Python number, and anything else as it is."""
    return number.item() if getattr(number, "shape", None) == () else number


def _is_exact(factor: float) -> bool:
    """Return whether multiplying by `factor`, a power of two, causes no rounding."""
    return math.frexp(factor)[0] in (0.5, -0.5)


def _compute(code: Code, *operands: Operand) -> Any:
    """Return the result of an elementwise operation, at least one of whose operands is a `Value`."""
    values = [operand for operand in operands if isinstance(operand, Value)]
    leases = values[0].leases
    if values[-1].leases is not leases:
        raise AlgorithmError(FROM_ANOTHER_RUN)

    instructions: list[Code] = []
    numbers: list[float] = []
    inputs: list[Lease] = []
    for operand in operands:
        if isinstance(operand, Value):
            part, rows = operand.parts()
            instructions += part.code
            numbers += part.numbers
            inputs += rows
        else:
            instructions.append(Code.NUMBER)
            numbers.append(as_number(operand))

    expression = Expression((*instructions, code), tuple(numbers))
    if any(type(value) is Vector for value in values):
        return Vector.stored_in(leases.apply(expression, inputs))
    return Scalar(leases, expression, tuple(inputs))


def _map(function: Any, arguments: tuple[Any, ...], reduces: bool = False, by_tensor: bool = False) -> Lease:
    """Return a row with a user's function of values. Arguments that are not values are passed on as they are."""
    leases: Leases = arguments[0].leases
    if not callable(function):
        raise AlgorithmError(f"`map` takes a function first, as in `v.map(torch.maximum, u)`, but got {function!r}")
    if leases.is_real:
        raise AlgorithmError("--real cannot send a Python function to its processes; use the arithmetic of vectors")
    values = [argument for argument in arguments if isinstance(argument, Value)]
    if reduces and isinstance(arguments[0], Scalar) and not all(isinstance(value, Scalar) for value in values):
        raise AlgorithmError("`map` of a scalar takes no vectors: put a vector first, as in `v.map(function, s)`")

    key = leases.next_key(zlib.crc32(_stream_of(arguments[0], reduces)))
    if len(values) < len(arguments):
        function = _with_constants(function, arguments)
    shapes = tuple(leases.shapes().values()) if by_tensor else ()
    scalars = tuple(isinstance(value, Scalar) for value in values)
    mapping = MapFunction(callback_of(function), scalars, shapes, reduces, key)
    return leases.apply(mapping, [value.lease() for value in values])


def _stream_of(first: Value, reduces: bool) -> bytes:
    """Name the random stream of a call. Noise on `w.zeros()` and reductions each have their own."""
    if reduces:
        return b"reduce"
    is_noise = isinstance(first, Vector) and not first.terms
    return b"randn_like" if is_noise else b"map"


def _with_constants(function: Callable[..., Any], arguments: tuple[Any, ...]) -> Callable[..., Any]:
    """Return a function of only those `arguments` that are values."""
    if any(isinstance(argument, Row) for argument in arguments):
        raise AlgorithmError(ROW_AS_OPERAND)
    constants = {index: argument for index, argument in enumerate(arguments) if not isinstance(argument, Value)}
    count = len(arguments)

    def with_constants(*tensors: Any) -> Any:
        remaining = iter(tensors)
        return function(*[constants[index] if index in constants else next(remaining) for index in range(count)])

    return with_constants


ROW_AS_OPERAND = "a row is a handle, not a vector: use `w.x` or `message.vectors`"


def as_number(number: object) -> float:
    """Return a real number as a float. Raises AlgorithmError for anything else."""
    if type(number) is float or type(number) is int:
        return float(number)
    if isinstance(number, Real) and not isinstance(number, Row):
        return float(number)
    raise AlgorithmError(_not_a_value(number, "a vector, a scalar or a number is needed here"))


def as_factor(scale: object) -> float:
    """Return a factor on the learning rate as a float. Raises AlgorithmError if it is not a number."""
    if type(scale) is float:
        return scale
    if isinstance(scale, Value):
        raise AlgorithmError("`scale` must be a Python number: read it first, or multiply the vector by it")
    return as_number(scale)


def as_vector(value: object, taker: str, leases: Leases) -> Vector:
    """Return `value`. Raises AlgorithmError, which names the method `taker`, unless it is a vector of this run."""
    if not isinstance(value, Vector):
        raise AlgorithmError(_not_a_value(value, f"{taker} needs a vector"))
    if value.leases is not leases:
        raise AlgorithmError(FROM_ANOTHER_RUN)
    return value


def as_value(leases: Leases, value: object) -> Vector | Scalar:
    """Return a vector or a scalar as it is, and a number as a scalar. Raises AlgorithmError for anything else."""
    if not isinstance(value, Vector | Scalar):
        return Scalar.constant(leases, as_number(value))
    if value.leases is not leases:
        raise AlgorithmError(FROM_ANOTHER_RUN)
    return value


def request_of(value: Vector | Scalar) -> tuple[Request, tuple[Lease, ...]]:
    """Return the request for the numbers of a value, and the leases that must be kept until it is answered."""
    expression, operands = value.parts()
    return Request(expression, tuple([lease.row for lease in operands]), isinstance(value, Vector)), operands


def _not_a_value(thing: object, need: str) -> str:
    """Return the message for something that was used in place of a value, with the likely correction."""
    if isinstance(thing, Row):
        return ROW_AS_OPERAND
    if hasattr(type(thing), "is_done"):
        return f"{need}, but got a gradient that is still being computed: get its result with `yield from`"
    if hasattr(type(thing), "_averaging"):
        return f"{need}, but got an average that is still under way: get its result with `yield from`"
    if inspect.isgenerator(thing):
        return f"{need}, but got a generator: `yield from` is missing before the call of `{thing.__name__.lstrip('_')}`"
    if hasattr(type(thing), "vectors"):
        return f"{need}, but got a message: write `message.vectors[0]`"
    if isinstance(thing, Scalar | Real):
        return f"{need}, but got one number"
    if isinstance(thing, tuple | list) and any(isinstance(item, Value) for item in thing):
        return (
            f"{need}, but got a {type(thing).__name__} of them: select one, as in `vectors[0]`, or unpack them with `*`"
        )
    if hasattr(type(thing), "shape"):
        return (
            f"{need}, but got an array or a tensor: use it inside `v.map(function)`, as in `v.map(lambda t: t * mask)`"
        )
    return f"{need}, but got {type(thing).__name__}"
