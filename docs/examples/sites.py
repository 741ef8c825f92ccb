"""Fine-tune distilgpt2 with LoRA at four sites, each of which has its own text. It needs the extra gossim[lora]."""

import argparse
import calendar
import inspect
import pickle
import textwrap

from peft import LoraConfig, get_peft_model
from torch.utils.data import DataLoader
from transformers import AutoModelForCausalLM, AutoTokenizer, DataCollatorForLanguageModeling

import gossim

NAME = "distilbert/distilgpt2"

tokenizer = AutoTokenizer.from_pretrained(NAME, pad_token="<|endoftext|>")
lora = LoraConfig(task_type="CAUSAL_LM", r=8, fan_in_fan_out=True)
model = get_peft_model(AutoModelForCausalLM.from_pretrained(NAME, use_kernels=False), lora)

# Each site has the paragraphs of another module of Python.
pad = DataCollatorForLanguageModeling(tokenizer, mlm=False)
train = []
test = []
for module in (argparse, calendar, pickle, textwrap):
    paragraphs = inspect.getsource(module).split("\n\n")
    samples = [dict(tokenizer(text, max_length=16, truncation=True)) for text in paragraphs if len(text) > 40]
    test.append(DataLoader(samples[:4], batch_size=2, collate_fn=pad))
    train.append(DataLoader(samples[4:], batch_size=2, shuffle=True, collate_fn=pad))

outer = {"learning_rate": 0.7, "momentum": 0.9, "nesterov": True}
scenario = {
    "workers": 4,
    "until": {"steps": 10},
    "problem": {"model": model, "data": (train, test), "evaluate": {"train_samples": 4}},
    "optimizer": {"name": "adamw", "learning_rate": 0.001},
    "compute": {"time_s": 0.4},
    "network": {"latency_s": "50 ms", "bandwidth_bytes_per_s": "100 Mbit/s"},
    "topology": "ring",
    "prices": {"worker_per_hour": 2},
    "probe": {"every_s": 1000},
    "save_models": "trained",
    "arms": {
        "ddp": "allreduce",
        "diloco": {"algorithm": {"name": "diloco", "period": 5, "outer": outer}},
        "gossip": "dpsgd",
    },
}

if __name__ == "__main__":
    results = gossim.run(scenario, "runs/sites")
    print(results)
    print(results.sites)
    results.model("diloco").save_pretrained("adapter")

    # The hours and the cost of a job of 2,000 steps, without computing a gradient.
    long = gossim.run(scenario | {"until": {"steps": 2000}}, gradients=False).summary()
    print(long["time_s"] / 3600, long["cost"])
