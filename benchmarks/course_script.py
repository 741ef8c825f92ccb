"""The first exercise without gossim: eight workers on a ring average their values, and one figure shows it."""

import matplotlib.pyplot as plt
import numpy as np
import seaborn as sns


def main() -> None:
    rounds = [np.linspace(0, 70, 8)]
    for _ in range(120):
        x = rounds[-1]
        rounds.append((np.roll(x, 1) + x + np.roll(x, -1)) / 3)

    figure, panels = plt.subplots(1, 2, figsize=(12, 5), layout="constrained")
    sns.lineplot(np.array(rounds), ax=panels[0])
    sns.lineplot(np.var(rounds, axis=1), ax=panels[1]).set_yscale("log")
    figure.savefig("course.png")


if __name__ == "__main__":
    main()
