"""The weight of each gradient in the final model, from a reverse pass over the recorded program."""
