"""The published results: each source's numbers, where they were read, and the caveats.

To add one, write its scenario in `scenarios/published/`, add it to `RESULTS`, and run `tools/published_page.py`.
"""

from __future__ import annotations

from functools import partial

import numpy as np

from .comparison import Published, Value
from .measures import (
    Measure,
    column,
    dynamic_averages,
    factor,
    first_below,
    loss,
    mean_from,
    resolved_variance,
    seconds,
    site_accuracy,
    summed_deviation,
    times_logged,
    value_at,
    variance,
    worst_accuracy,
)

_output = partial(Value, kind="authors' output")

_TO_OPTIMUM = first_below("steps to a gap of 1e-6", loss, 1e-6)

RELAYSUM = Published(
    "Four algorithms minimize random quadratic functions, and we count their steps",
    "Vogels et al. 2021, arXiv:2110.04175. The values are the stored outputs of the notebooks for figures 2, 7 and 8 "
    "in epfml/relaysgd (e1e332b).",
    tuple(
        _output(arm, _TO_OPTIMUM, str(count))
        for arm, count in {
            "gossip_ring_4": 9,
            "gossip_ring_8": 8,
            "gossip_ring_12": 9,
            "gossip_ring_32": 8,
            "d2_star": 65,
            "d2_ring": 34,
            "relay_star": 8,
            "relay_chain": 51,
            "tracking_ring_equal": 10,
            "tracking_ring": 301,
        }.items()
    ),
    (
        "Each arm is named after its algorithm and its graph. The arms `gossip_ring_4` to `gossip_ring_32` have 4 to "
        "32 workers. In these arms and in `tracking_ring_equal`, all workers have the same optimum. Each worker's "
        "loss is ‖Ax − b‖², whose gradient is 2Aᵀ(Ax − b). The authors' published code lacks the factor of 2, but we "
        "can match their stored results only with this factor. To match these results, we made two adjustments. "
        "First, gossim trains with the factor. Second, gossim follows the published code and omits the factor when "
        "it scales the data to the required heterogeneity. Without the second adjustment, `d2_ring` would take 29 "
        "steps, and `tracking_ring` would take 293.",
        "Seed 0 draws exactly the authors' problem, and the training is deterministic. One seed is therefore enough.",
        "After about 100 steps, the authors no longer check the gap in every step. Their step counts can therefore "
        "be up to 1% too high.",
    ),
    exact=True,
)

_TIMES = [first_below(f"seconds to a gap of {gap}", loss, gap, seconds) for gap in (0.1, 0.05, 0.02)]
_GAPS = {at: value_at(f"gap at {at:,} s", loss, at, seconds) for at in (200, 1000)}
_replicated = partial(Value, kind="replication", seeds=5)
# The README of the replication has the title "Replication: Ringmaster ASGD".
_RINGMASTER_SOURCE = (
    "Maranjyan, Tyurin, Richtárik 2025, arXiv:2501.16168, figure 2. The values come from an independent replication "
    "of that figure, and are medians of 5 seeds. We do not know the address of the replication's repository, so we "
    "cannot link to it."
)

RINGMASTER = Published(
    "The algorithms Ringmaster and Rennala minimize a quadratic function with workers of unequal speed",
    _RINGMASTER_SOURCE,
    (
        *map(partial(_replicated, "ringmaster"), _TIMES, ("176", "286", "991")),
        _replicated("ringmaster", _GAPS[1000], "0.020"),
        *map(partial(_replicated, "rennala"), _TIMES, ("310", "505", "1558")),
        _replicated("rennala", _GAPS[1000], "0.026"),
    ),
    (
        "The paper's results are far better than those of the replication. The replication quotes the paper's "
        "optimality gaps after 1,000 s as 1.1e-4 and 4e-4 for the two algorithms. With the settings that the paper "
        "states, neither the replication nor gossim gets near these values.",
        "The paper uses 6,174 workers. gossim simulates only the fastest 16, because both algorithms would discard "
        "every gradient of the other workers as too stale.",
        "The replication reports when its median curve falls below a given gap. gossim evaluates each seed every 5 "
        "s, takes the first time below the gap, and averages these times. Where the curve is flat, a noisy seed dips "
        "below the gap early, so gossim's method can give a shorter time.",
    ),
)

RINGMASTER_BASELINE = Published(
    "Delay-adaptive SGD minimizes a quadratic function with 6,174 workers of unequal speed",
    _RINGMASTER_SOURCE,
    (_replicated("delay_adaptive", _GAPS[200], "3.2e2"), _replicated("delay_adaptive", _GAPS[1000], "47")),
    (
        "The replication disagrees with the paper. According to the replication, the paper shows a gap of about 100 "
        "after 200 s, and about 2 after 1,000 s.",
    ),
)

_SHRINKING = factor("", lambda probes, arm: 2 * loss(probes, arm) + variance(probes, arm), 20, 40)
_RATE = Measure("rate r, steps 20 to 40", lambda probes, arm: 1 - _SHRINKING.of(probes, arm))

BEYOND_SPECTRAL_GAP = Published(
    "Gossip SGD runs on three graphs, with gradient noise that grows with the distance from the optimum",
    "Vogels, Hendrikx, Jaggi 2022, arXiv:2206.03093. We computed the values with the authors' function "
    "random_quadratic_rate in epfml/topology-in-decentralized-learning (ecb4dea), for 32 workers and the noise level "
    "ζ = 50.",
    (
        Value("ring", _RATE, "0.1257", "formula", cause="finite run"),
        Value("hypercube", _RATE, "0.2436", "formula"),
        Value("complete", _RATE, "0.3950", "formula"),
    ),
    (
        "The rate r says how fast the workers converge: their mean squared distance from the optimum shrinks by the "
        "factor 1 − r in each step.",
        "The authors' function gives the rate in the limit of many steps, averaged over the noise. gossim averages "
        "over 100 independent copies of the problem in each seed, but stops after 40 steps. On the ring, that is too "
        "early. An exact calculation for the ring gives r = 0.1236 for steps 20 to 40, and r = 0.1257 for steps 180 "
        "to 200.",
    ),
)

_PER_CYCLE = factor("variance factor, cycles 1 to 10", resolved_variance, 1, 10, seconds)

PAIRWISE = Published(
    "Workers average their values in random pairs, and we measure how fast the variance of the values shrinks",
    "Jelasity, Montresor, Babaoglu 2005, doi:10.1145/1082469.1082470. The first two values come from formulas that "
    "are derived below. The last two come from the first example in the tutorial of the simulator PeerSim. We read a "
    "translation of that tutorial.",
    (
        Value("random_times", _PER_CYCLE, "0.3679", "formula"),
        Value("cycles", _PER_CYCLE, "0.3033", "formula"),
        _output("peersim", value_at("variance after cycle 1", variance, 1, seconds), "249.41"),
        _output("peersim", _PER_CYCLE, "0.3158"),
    ),
    (
        "In one cycle, each worker starts one exchange on average. The variance factor says how much the variance "
        "shrinks per cycle. Each exchange halves the expected variance of the two values involved. Let φ be the "
        "number of a worker's exchanges in one cycle. The factor is then the expected value of (1/2)^φ. In the arm "
        "`random_times`, φ has a Poisson distribution with mean 2, so the factor is 1/e. In the arm `cycles`, each "
        "worker starts exactly one exchange, and is contacted once on average. The factor is then 1/(2√e). Both "
        "formulas assume infinitely many workers. For the 1,000 workers of `random_times`, a separate NumPy "
        "simulation gives 0.366 (the mean of 150 runs).",
        "The arm `peersim` uses the algorithm of `cycles`, but each worker knows only 20 peers. Its initial values "
        "are evenly spaced from 1 to 100. The tutorial simulates 50,000 workers, and gossim simulates 2,000. We "
        "computed PeerSim's factor from the tutorial's variances after cycle 1 (249.41) and after cycle 10 "
        "(0.0078070).",
        "In `cycles` and `peersim`, the workers start their exchanges one after the other, in a new order in each "
        "cycle. No built-in algorithm does this, so these two arms use a custom algorithm.",
    ),
)

_TO_AGREEMENT = first_below("rounds to a variance of 1e-9", variance, 1e-9)

MOSHPIT = Published(
    "Up to 900 workers on a 32 × 32 grid average their values with Moshpit, and we count the rounds until they agree",
    "Ryabinin et al. 2021, arXiv:2103.03239. The values are means of 10 runs. They are stored in the notebook "
    "averaging_experiments/plot_results.ipynb of yandex-research/moshpit-sgd (949b60b).",
    tuple(
        _output(arm, _TO_AGREEMENT, rounds, seeds=10)
        for arm, rounds in {
            "workers_512": "8.2",
            "workers_768": "6.0",
            "workers_900": "5.0",
            "failing_900": "6.5",
        }.items()
    ),
    ("The authors place the workers on the grid once for all 10 runs. gossim draws new positions for each seed.",),
)


def _plotted(iteration: int) -> Measure:
    return value_at(f"plotted error at iteration {iteration}", summed_deviation, iteration + 1)


def _distance_factor(first: int, last: int) -> Measure:
    label = f"distance factor, rounds {first} to {last}"
    return factor(label, lambda probes, arm: np.sqrt(resolved_variance(probes, arm)), first, last)


_LATE_FACTOR = _distance_factor(30, 40)

EXPONENTIAL = Published(
    "300 workers average their values on two exponential graphs and on an EquiTopo graph",
    "Song et al. 2022, arXiv:2210.07881. We read the values from the plots in the notebook consensus.ipynb of "
    "kexinjinnn/EquiTopo (e7eb8d3).",
    (
        _output("one_peer", _plotted(39), "1e-2", within=3e-3),
        _output("one_peer", _plotted(65), "4e-5", within=1.2e-5),
        _output("one_peer", _plotted(104), "2e-8", within=6e-9),
        _output("static", _LATE_FACTOR, "0.80"),
        _output("static", _plotted(40), "1e-3", within=3e-4, cause="other starts"),
        _output("equi_static", _LATE_FACTOR, "0.71"),
    ),
    (
        "The distance factor says how much the consensus distance shrinks per round. The authors print it in the "
        "legend of their plot. The other measure, the plotted error, is the height of their curve. We read it from "
        "a logarithmic axis. These readings are accurate to about 30%.",
        "The authors' code sums each squared error 300 times, once for each worker. Their plotted error is therefore "
        "√300 times as large as their axis label says. The authors also count from 0, so their iteration t comes "
        "after t + 1 rounds. We convert gossim's values to match both conventions.",
        "The authors report the mean error over 10 random sets of initial values. gossim draws 10 other sets in each "
        "seed, and reports the root mean square. One row differs greatly because the initial values are not the "
        "same: the error of `static` at iteration 40. By then, the error lies along a single eigenvector of the "
        "mixing matrix, so its size depends strongly on the random initial values. Averaged over all possible draws, "
        "the error is 1.8e-3, close to gossim's result. For the authors' particular draws, a NumPy calculation gives "
        "1.1e-3, close to the error that they report.",
    ),
)

_TO_EXACT_MEAN = first_below("rounds to the exact mean", variance, 1e-24)

BASE_GRAPHS = Published(
    "Workers average on the Base-(k + 1) graph, and we count the rounds until all have the exact mean",
    "Takezawa et al. 2023, arXiv:2305.11420. The authors draw one panel per round in notebook/visualization.ipynb of "
    "yukiTakezawa/BaseGraph (c89b116), and we counted these panels.",
    tuple(
        _output(f"degree_{degree}_of_{workers}", _TO_EXACT_MEAN, str(rounds))
        for degree, lengths in {1: (5, 4), 2: (3, 2), 3: (3, 2)}.items()
        for workers, rounds in zip((5, 6), lengths, strict=True)
    ),
    (
        (
            "The arm `degree_1_of_5` has k = 1 and five workers, and the other arms are named likewise. The workers' "
            "values start with a variance of about 1. We call the result exact when this variance is below 1e-24."
        ),
    ),
)

_LAST_FACTOR = _distance_factor(40, 50)

FASTEST_WEIGHTS = Published(
    "Eight workers average with five different mixing matrices, and we measure how fast the consensus distance shrinks",
    'Boyd 2006, "Convex optimization of graph Laplacian eigenvalues". The values are stored in '
    "examples/graph_laplacian/html/small_example.html of cvxr/CVX (130dbe7).",
    tuple(
        _output(arm, _LAST_FACTOR, modulus)
        for arm, modulus in {
            "fastest": "0.6433",
            "fastest_nonnegative": "0.6810",
            "best_constant": "0.7119",
            "local_degree": "0.7743",
            "max_degree": "0.7793",
        }.items()
    ),
    (
        "The distance factor says how much the consensus distance shrinks per round. The source computes this factor "
        "from the eigenvalues of the mixing matrix. gossim measures the factor in a simulated run.",
        "gossim does not optimize weights. The weights of the arms `fastest` and `fastest_nonnegative` were computed "
        "with SciPy, by minimizing the source's objective.",
        "There are two definitions of Metropolis–Hastings weights. The source uses the one that gossim calls "
        "`local_degree`.",
    ),
)

NOISY_LINKS = Published(
    "Eight workers on a ring average over noisy links, and we measure the variance that remains between them",
    "The value comes from gossim's own formula, `gossim.theory.noisy_link_consensus`, which is derived below.",
    (Value("ring", mean_from("mean variance from round 50", variance, 50), "0.308", "formula"),),
    (
        "In each round, a worker receives two values, and gives each the weight 1/3. Each value carries noise with "
        "variance 1, so the noise adds a variance of 2/9 to the worker's value. Let S be the sum of 1/(1 − λ²) over "
        "all eigenvalues λ of the mixing matrix, except for the eigenvalue 1. For eight workers, the variance "
        "between the workers settles at (2/9) · S/8.",
    ),
)

EVENT_AGREEMENT = Published(
    "Four agents (workers) average their values, and we count how often they have to broadcast",
    "Meng and Chen, Automatica 49 (2013) 2125, example 13, table 1.",
    tuple(
        Value("events", times_logged(f"events of agent {worker + 1}", "event", worker), count, "paper")
        for worker, count in enumerate(("66", "69", "75"))
    ),
    (
        "A broadcast is called an event. Agent i has the current value x_i, and its last broadcast value is x̂_i. In "
        "each period of length h, the agents update x ← x − hLx̂, where L is the graph Laplacian. After this update, "
        "an agent broadcasts if its value has drifted too far from its last broadcast. The condition is (x̂_i − "
        "x_i)² > σ_i d_i². Here, σ_i is the agent's threshold, and d_i = (Lx)_i measures its disagreement with its "
        "neighbours. The first broadcast, at the start, is counted too. A separate NumPy implementation also gives "
        "66, 68 and 61 events, so the difference from the paper does not come from the simulator.",
        "This rule depends on the neighbours' current values, so the experiment uses a custom algorithm. The "
        "built-in algorithm `event_triggered` looks only at how far a worker's own parameters have moved.",
    ),
    exact=True,
)

_AVERAGES = value_at("averages in 375 steps", dynamic_averages, 375)

DYNAMIC_AVERAGING = Published(
    "Federated dynamic averaging trains LeNet-5, and we count how often the workers average their models",
    "Theologitis et al. 2025, doi:10.48786/edbt.2025.33. The authors ran one seed. The values are the first rows of "
    "three files in metrics/epoch_metrics of miketheologitis/FedL-Sync-FDA (b69536ff). These files are "
    "LeNet5_naive_b32_c5_t05, LeNet5_naive_b32_c5_t10 and LeNet5_linear_b32_c5_t05.",
    tuple(
        _output(arm, _AVERAGES, count, seeds=1)
        for arm, count in {"naive": "21", "naive_1": "13", "linear": "19"}.items()
    ),
    (
        "The algorithm averages whenever an estimate of the workers' variance exceeds a threshold. The arms `naive` "
        "and `linear` use different estimates, both with the threshold 0.5. The arm `naive_1` uses the naive "
        "estimate with the threshold 1. The authors train on all of MNIST, for which 375 steps are one epoch. gossim "
        "trains on only 4,000 images, so 375 steps are 15 epochs. We therefore compare neither accuracies nor longer "
        "runs. The smaller data set may also explain why the arm `linear` differs, but we did not test this.",
        "The authors' files count rounds from 1, so we subtracted 1 to get the number of averages. If the workers "
        "average right after step 375, gossim counts that average, but the authors' files do not.",
    ),
    slow="about two minutes",
)

_BEST_ACCURACY = Measure(
    "best test accuracy, %", lambda probes, arm: 100 * float(np.fmax.reduce(column("test_accuracy")(probes, arm)))
)

FEDAVG = Published(
    "FedAvg trains on Fashion-MNIST with IID clients",
    "Li, Diao, Chen, He 2021 (NIID-Bench), arXiv:2102.02079. The values come from Flower's replication, in "
    "baselines/niid_bench/README.md of adap/flower. One version of that file (1599d01) reports an accuracy of 89.0%. "
    "Another version (afef4e5) reports 89.23% ± 0.45%.",
    tuple(Value("fedavg", _BEST_ACCURACY, accuracy, "replication", within=0.45) for accuracy in ("89.0", "89.23")),
    (
        "The value 89.23% is the best accuracy over all rounds. The other version does not say how it obtained "
        "89.0%. We assume that 89.0% is also a best accuracy, and that it is as uncertain as the 89.23%. All "
        "accuracies in the table are slightly optimistic, because the best round is selected on the test set.",
        "A round consists of ten local epochs. This takes 940 steps with a DataLoader, but 938 steps in gossim, "
        "which has no short minibatch at the end of each epoch.",
        "In gossim's run, the accuracy after the last round was 89.4%.",
    ),
    slow="about an hour",
)

_TEST_LOSSES = [
    value_at(f"test loss after {rounds} rounds", column("test_loss"), 30 * rounds, seconds)
    for rounds in (50, 100, 150, 200)
]

FEDAVG_SAMPLING = Published(
    "FedAvg trains on Fashion-MNIST, and selects 3 of 100 clients in each round",
    "The repository peng-ju/Power-of-Choice (8c857a2) replicates a paper on client selection, with one seed. We use "
    "the logs of its baseline `rand`, which selects clients at random, from the experiments fmnist_fig4a and "
    "fmnist_fig4b.",
    tuple(
        Value(arm, measure, printed, "replication", seeds=1)
        for arm, losses in {
            "alpha_2": ("1.8635", "1.3875", "1.1176", "1.0314"),
            "alpha_03": ("1.8270", "1.3676", "1.0975", "1.0234"),
        }.items()
        for measure, printed in zip(_TEST_LOSSES, losses, strict=True)
    ),
    (
        "The two arms have Dirichlet partitions with α = 2 and α = 0.3. The loss depends strongly on the initial "
        "weights, so all of gossim's runs start from the same weights as the source. With four other initializations "
        "(`weights_seed: null`), the test loss of `alpha_2` after 100 rounds ranged from 1.40 to 1.57.",
        "The source ran each arm only once, so its values are noisy. An arm's four rows in the table come from the "
        "same run, so their errors are correlated.",
        "In about 3% of the rounds, a client is drawn twice. The source then trains that client twice, whereas "
        "gossim trains it once and counts its model twice. In this experiment, gossim always draws clients in "
        "proportion to their numbers of samples. The source does so too, except in the first round, where it draws "
        "uniformly.",
        "The source draws each minibatch without replacement, and gossim draws with replacement. gossim also divides "
        "the data among the clients differently in each seed.",
    ),
    slow="about three minutes",
)

_WORST_WORKER = worst_accuracy("worst worker's test accuracy, %", probes=2)
_OTHER_IMAGES = "probably the images, if they are JPEG copies"

RELAYSGD = Published(
    "RelaySGD, D-PSGD and quasi-global momentum train VGG-11 on CIFAR-10, with 16 workers whose classes differ",
    "Vogels et al. 2021, arXiv:2110.04175. The values are means of 3 seeds for α = 0.01. They are stored in the table "
    "cifar10-rings of paper-figures/table_2_cifar_results.ipynb in epfml/relaysgd (e1e332b). The control is their "
    "all-reduce at the learning rate 0.1, from that notebook at e0d9bb2a.",
    (
        _output("relay_chain", _WORST_WORKER, "88.4", within=0.3, cause=_OTHER_IMAGES),
        _output("dpsgd_ring", _WORST_WORKER, "53.9", within=7.4),
        _output("qg_ring", _WORST_WORKER, "63.3", within=8.1),
        _output("control", _WORST_WORKER, "90.2", within=0.4, cause=_OTHER_IMAGES),
    ),
    (
        "We ran gossim 0.24.0 on JPEG copies of the images. The control, a single worker, fell as far short as "
        "RelaySGD. So the copies probably explain both gaps, but no run on the original images confirms that.",
        "Each worker's test accuracy is averaged over epochs 196 and 200. The measure is the lowest of these averages.",
        "The ± is the largest known distance of one of the authors' seeds from their mean. We read the seeds from "
        "the marks in their table, which omits those below 60%. Three seeds can understate the spread.",
        "The random draws differ from the authors', including the partition of the data.",
    ),
    slow="about half an hour on a GPU",
)

_HOSPITALS = [site_accuracy(name) for name in ("Cleveland", "Hungary", "Switzerland", "VA")]
_FEDERATED = (("71.9", 3.3), ("65.0", 11.4), ("64.0", 5.1))

FLAMBY_HEART = Published(
    "Four hospitals predict heart disease, alone and with FedAvg, FedProx and Scaffold",
    "FLamby's Fed-Heart-Disease. The values are the means ± standard deviations of the test accuracy over 5 seeds, "
    "from the files heart_seed42.csv to heart_seed46.csv in owkin/FLamby (a422b61c). The data are by Janosi, "
    "Steinbrunn, Pfisterer and Detrano 1988, UCI Machine Learning Repository, CC BY 4.0.",
    tuple(
        _output(arm, hospital, mean, within=deviation)
        for arm, accuracies in {
            "alone": (("74.6", 1.6), ("74.6", 0.6), ("72.5", 12.2), ("70.2", 5.1)),
            "fedavg": (("73.1", 2.2), *_FEDERATED),
            "fedprox": (("73.1", 2.2), *_FEDERATED),
            "scaffold": (("72.7", 1.9), *_FEDERATED),
        }.items()
        for hospital, (mean, deviation) in zip(_HOSPITALS, accuracies, strict=True)
    ),
    (
        "These data are a reproduction, and no showcase. With tuned learning rates, no hospital gains over training "
        "alone. Always answering “sick” beats every published value in Switzerland and at the VA.",
        "gossim draws other initial models than the source. They cause much of the spread between seeds.",
        "FedAdam is left out, because its published form has no bias correction, unlike gossim's Adam.",
    ),
    slow="about a minute, and a download",
)

RESULTS: dict[str, Published] = {
    "relaysum_quadratics": RELAYSUM,
    "ringmaster_quadratic": RINGMASTER,
    "ringmaster_baseline": RINGMASTER_BASELINE,
    "beyond_spectral_gap": BEYOND_SPECTRAL_GAP,
    "pairwise_averaging": PAIRWISE,
    "moshpit_averaging": MOSHPIT,
    "exponential_graphs": EXPONENTIAL,
    "base_graphs": BASE_GRAPHS,
    "fastest_weights": FASTEST_WEIGHTS,
    "noisy_links": NOISY_LINKS,
    "event_agreement": EVENT_AGREEMENT,
    "dynamic_averaging": DYNAMIC_AVERAGING,
    "fedavg_fashion": FEDAVG,
    "fedavg_sampling": FEDAVG_SAMPLING,
    "flamby_heart": FLAMBY_HEART,
    "relaysgd_vgg11": RELAYSGD,
}
"""The published results, by the name of their scenario."""
