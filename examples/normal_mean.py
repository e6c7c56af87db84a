# SPDX-License-Identifier: Apache-2.0

import tessera.array as da

x = da.random.normal(size=(10000, 10000), chunks=(1000, 1000))
y = x.mean(axis=0)
result = y.compute()  # a NumPy array
print(f"{result.size} column means, with a standard deviation of {result.std():.4f}")
print("The expected value is 0.01.")
