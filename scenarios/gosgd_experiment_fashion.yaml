# The experiment of GoSGD's authors on Fashion-MNIST: 60,000 images of clothes, in three channels. This is the closest
# data set to CIFAR-10 that is available as a Debian package (dataset-fashion-mnist). Without the package, the data are
# downloaded once, or read from a folder with --set problem.data.directory=DIR. The arm no_messages is the control in
# which eight workers train alone. Look at the accuracies and the consensus distances. This takes over two hours on
# one core; the same command resumes an interrupted run.
title: GoSGD's experiment on Fashion-MNIST
repeats: 1
until: {time_s: 1400}
target: {test_accuracy: 0.85}
workers: 8
problem:
  model: {name: gosgd_cnn}
  data: {name: fashion_mnist, channels: 3, partition: iid}
  batch_size: 20
  evaluate: {train_samples: 1000}
optimizer: {learning_rate: 0.01}
compute:
  time_s: {distribution: lognorm, s: 0.25, scale: 0.1}
network:
  latency_s: 0.001
  bandwidth_bytes_per_s: 1.25e8
  sharing: fair
probe: {every_s: 70}
arms:
  gossip_p_0.1: {algorithm: {name: gosgd_push, push_probability: 0.1}}
  synchronous: {algorithm: {name: allreduce, collective: ring}}
  single: {algorithm: {name: sgd}, workers: 1}
  no_messages: {algorithm: {name: sgd}}
