# SPDX-License-Identifier: Apache-2.0
"""The operations of random_chunks.py, as templates that `fields` there fills in.

`x` is the current array and `a` the current DataArray. `like` makes another operand.
"""

SOURCES = """
da.zeros({shape}, chunks={chunks}, dtype={dtype})
da.ones({shape}, dtype={dtype})
da.full({shape}, 3, chunks={auto}, dtype={dtype})
da.random.default_rng(0).random({shape}, chunks={auto}) * 0
da.random.normal(2, 0, {shape})
da.from_array(Source({shape}, {dtype}), name=False)
da.from_array(Source({shape}, {dtype}, {stored}), name=False)
da.from_array(Source({shape}, {dtype}, {stored}), chunks={auto}, name=False)
da.from_array(Source({shape}, {dtype}), chunks={chunks}, name=False)
da.from_array(Source({shape}, {dtype}), chunks={uneven}, name=False)
da.from_zarr(stored({shape}, {dtype}, {stored}), chunks={auto})
da.arange({size}).reshape({shape})
da.linspace(0, 1, {size}).reshape({shape})
da.indices({shape})[0]
""".strip().splitlines()

ARRAY = """
x + like({shape}, {chunks})
like({shape}, 'auto') * x
x - like({shape}[1:], {uneven}[1:])
x * np.ones({shape}[-1])
da.where(like({shape}, {chunks}) > 0, x, 0)
np.maximum(x, da.flip(x, {i}))
da.isclose(x, like({shape}, {chunks})) * 1
x.clip(0, 5)
abs(x).round(1)
(x * 1j).imag
x.astype({dtype})
x.copy()
da.nan_to_num(x)
da.isin(x, [1, 2]) * 1
da.digitize(x, np.arange(3) + 0.37)
da.zeros_like(x)
da.ones_like(x, chunks={auto})
da.ma.filled(da.ma.masked_less(x, 1) + like({shape}, {chunks}), 0)
da.ma.filled(da.roll(da.ma.masked_less(x, 1), {k}, {i}), 0)
da.roll(x.astype('i8').astype('m8[s]'), {k}, {i}).astype('i8')
x[{before}{k}:]
x[{before}{k}:-1:{w}]
x[{before}::-{w}]
x[{before}{k}]
x[{before}None]
x[{before}rows({n}, {m})]
x[{before}np.sort(rows({n}, {m}))]
x[{before}np.arange({n}) % {w} > 0]
x[{before}da.from_array(rows({n}, {w}), 3)]
x[..., 1:][rows({shape}[0], {w})]
x.vindex[rows({shape}[0], {m}), rows({shape}[1], {m})]
x.blocks[{before}0]
assigned(x, np.s_[{before}{k}:], 1)
assigned(x, x > 1.37, 0)
da.take(x, rows({n}, {m}), axis={i})
da.compress(np.arange({n}) % {w} > 0, x, axis={i})
da.delete(x, [{k}], {i})
da.insert(x, [{k}], 1, {i})
x.T
da.moveaxis(x, {i}, {j})
da.rot90(x)
da.expand_dims(x, {i})
x.squeeze()
da.atleast_3d(x)
x.ravel()
x.reshape({shape}[0], -1)
x.reshape(-1, {shape}[-1])
x.reshape(*{shape}[:{i}], -1, {w}, *{shape}[{i} + 1:])
x.rechunk({chunks})
x.rechunk({auto})
x.rechunk('auto')
x.rechunk({{{i}: -1, {j}: 'auto'}})
x.rechunk('50MB')
x.rechunk({chunks}, balance=True)
da.broadcast_to(x, ({w}, *{shape}))
da.broadcast_to(x[{before}:1], {shape})
da.broadcast_arrays(x[{before}:1], like({shape}, {chunks}))[0]
da.concatenate([x, like({shape}, {chunks})], {i})
da.stack([x, like({shape}, {chunks})], {i})
da.append(x, x[{before}:1], {i})
da.vstack([x, x])
da.hstack([x, like({shape}, {chunks})])
da.dstack([x, x])
da.block([[x, x], [x, x]])
da.tile(x, 2)
da.repeat(x, {w}, {i})
da.roll(x, {k}, {i})
da.pad(x, {w})
da.pad(x, (1, 0), mode={mode})
da.diff(x, axis={i})
da.gradient(x, axis={i})
da.tril(x)
da.diagonal(x, 0, {i}, {j})
x.sum({i})
x.mean(tuple({{{i}, {j}}}), keepdims=True)
x - x.max({i}, keepdims=True)
da.nanstd(x, {i})
da.argmax(x * 0, {i})
da.count_nonzero(x > 0.37, {i})
da.average(x, {i}, np.ones({n}))
da.linalg.norm(x, axis={i})
da.median(x, {i})
da.nanquantile(x, [0.1, 0.5], {i})
da.topk(x, {m}, {i})
da.topk(x, {n}, {i})
da.diag(x[(0,) * (x.ndim - 1)])
x.cumsum({i})
da.nancumsum(x, {i})
da.coarsen(np.sum, x, {{{i}: {w}}}, trim_excess=True)
da.lib.stride_tricks.sliding_window_view(x, {w}, {i})
da.fft.rfft(x.rechunk({{{i}: -1}}), axis={i}).real
da.fft.fftshift(x, {i})
da.histogram(x, 10, (0.37, 9))[0]
x @ like(({shape}[-1], {m}), 'auto')
x.dot(np.ones({shape}[-1]))
da.tensordot(np.ones(({w}, {n})), x, (1, {i}))
da.einsum('i...,i...->...', x, like({shape}, {chunks}))
da.outer(x[(0,) * (x.ndim - 1)], like(({m},), 'auto'))
da.meshgrid(x[(0,) * (x.ndim - 1)], like(({m},), 'auto'))[0]
x.map_blocks(lambda block: block - block.min(initial=9), dtype=x.dtype)
x.map_overlap(np.negative, depth=1, boundary='reflect')
da.apply_along_axis(np.sort, {i}, x, dtype=x.dtype, shape=({n},))
da.apply_gufunc(last_sum, '(i)->()', x, output_dtypes=float, allow_rechunk=True)
""".strip().splitlines()

XARRAY = """
a + a.copy(data=like({shape}, {chunks}))
a.isel({d}=0, drop=True).broadcast_like(a) * a
a.isel({d}=0, drop=True).expand_dims({d}=a.{d}.values)
a.isel({d}=0, drop=True) * xr.ones_like(a.{d}, float)
a.where(a.isel({d}=0, drop=True) > 0)
xr.where(a.{d} > a.{d}[{k}], a, 0)
a.where(a.{d} >= a.{d}[{k}], drop=True)
a.fillna(0).clip(0, 5)
xr.full_like(a, 2)
a.transpose()
a.chunk('auto')
a.chunk({d}=-1, {e}='auto')
a.chunk(dict(zip(a.dims, {chunks})))
xr.unify_chunks(a, a.copy(data=like({shape}, {chunks})))[0]
xr.open_zarr(saved(a, {stored}), consolidated=False).a
xr.open_dataset(saved(a, {stored}), engine='zarr', chunks='auto', consolidated=False).a
a.isel({d}=slice({k}, None, {w}))
a.isel({d}=np.unique(rows({n}, {m})))
a.isel({d}=xr.Variable('p', rows({n}, {w})), {e}=xr.Variable('p', [0] * {w}))
a.sel(time=a.time.dt.day < 20)
a.drop_isel({d}=[{k}])
a.sortby('{d}', ascending=False)
a.isel({d}=slice({k}, None)).reindex({d}=a.{d})
a.isel({d}=slice({k}, None)).combine_first(a)
a.convert_calendar('noleap', use_cftime=True).drop_vars('time')
xr.concat([a.isel({d}=slice({k})), a.isel({d}=slice({k}, None))], '{d}')
xr.Dataset(dict(u=a, v=a.shift({d}=1))).to_dataarray('v').drop_vars('v')
a.shift({d}={w})
a.roll({d}={k})
a.pad({d}={w}, mode={mode}).drop_vars('{d}')
a.diff('{d}')
a.differentiate('x')
a.integrate('x')
a.cumulative_integrate('y')
a.cumsum('{d}')
a.ffill('{d}')
a.bfill('{d}', limit={w})
a.chunk({d}=-1).interpolate_na('{d}', limit={w})
a.interp(x=np.linspace(0, 3, {w}))
a.interp(y=np.linspace(0, 3, {w}), method='nearest')
a.mean('{d}')
a - a.std('{d}')
a.count('{d}')
(a * 0).fillna(0).idxmax('x')
a.median('{d}')
a.quantile([0.1, 0.9], '{d}')
a.weighted(xr.ones_like(a.{d}, float)).mean('{d}')
xr.dot(a, a.shift({e}=1), dim='{d}')
xr.cov(a, a, '{d}')
a.polyfit('x', 1).polyfit_coefficients
a.polyfit('y', 1, skipna=False).polyfit_coefficients
a.rolling({d}={w}).mean()
a.rolling({d}={w}, center=True).max()
a.rolling({d}={w}).std()
a.rolling({d}={w}).count()
a.rolling({d}=3, {e}=3).sum()
a.rolling({d}={w}).construct('w')
a.coarsen({d}={w}, boundary='trim').mean()
a.coarsen({d}={w}, boundary='pad').max()
a.resample(time='MS').mean()
a.resample(time='{w}D').sum()
a.resample(time='12h').ffill()
a.groupby('time.month').mean()
a.groupby('time.dayofyear').max()
a.groupby('time.month') - a.groupby('time.month').mean()
a.groupby('time.year').cumsum()
a.groupby('time.year').map(lambda year: year - year.mean('time'))
a.groupby_bins('x', {w}).mean().drop_vars('x_bins')
a.stack(z=('y', 'x'), create_index=False)
a.stack(z=('y', 'x')).unstack()
a.map_blocks(abs, template=a)
xr.apply_ufunc(np.negative, a, dask='parallelized', output_dtypes=[a.dtype])
""".strip().splitlines()
