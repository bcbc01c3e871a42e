"""The toolkit: reads users' data, and trains, observes, converts and runs their models (docs/toolkit.md).

This part runs inside a job's sandbox, and in the process that predicts. The environments of jobs get copies of its
packages, so it imports nothing else of polyshare. A change here changes the digests of those environments.

`data` reads tables, images and sounds, by rules that a model keeps. `programs` has the built-in trainers, the
translators to ONNX, and the gate that compares a translation with its original. `observer` watches a user's training
program to learn how it prepares its inputs. `inference` predicts with a translation.

Read these first: data/rules.py, inference/predictor.py and programs/entry.py.

Other parts import `reports`, `rules`, `tables`, `pickled`, `starting`, `import_hook`, the names that `inference`
exports, and `model_files`, which has the formats that they share with the toolkit.
"""
