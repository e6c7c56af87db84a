// SPDX-License-Identifier: Apache-2.0
//
// The price of an Asian option, by a Monte Carlo simulation.
//
// The option pays the amount by which a share's mean price over one year exceeds the strike price.
// One batch of paths is prepared once, and then runs with a new seed each time. The spread of the
// batches gives the standard error.

#include <math.h>
#include <stdio.h>
#include <tessera.h>

enum { PATHS = 100000, DATES = 52, BATCHES = 20 };
static const double start = 100, strike = 105, rate = 0.03, volatility = 0.25;

int
main(void)
{
    tess_session *session = tess_session_open(NULL);
    tess_array *seed_input = tess_random_seed_placeholder(session);
    const double drift = (rate - volatility * volatility / 2) / DATES;
    tess_array *returns =
        tess_random_normal(session, TESS_SHAPE(DATES, PATHS), TESS_CHUNKS(DATES, 1000), drift,
                           volatility / sqrt(DATES));
    tess_array *prices = tess_multiply(start, tess_exp(tess_cumsum(returns, 0)));
    tess_array *payoff = tess_maximum(tess_subtract(tess_mean(prices, TESS_AXIS(0)), strike), 0);
    tess_array *value = tess_multiply(exp(-rate), tess_mean(payoff, TESS_AXES_ALL));

    double batch = 0, mean = 0, square = 0;
    tess_prepared *prepared = NULL;
    bool ok = tess_prepare(&value, 1, &prepared) == TESS_OK &&
              tess_prepared_bind_output(prepared, 0, &batch, sizeof batch) == TESS_OK;
    for (uint64_t seed = 0; seed < BATCHES && ok; seed++) {
        ok = tess_prepared_bind_input(prepared, seed_input, &seed, sizeof seed) == TESS_OK &&
             tess_prepared_run(prepared) == TESS_OK;
        mean += batch / BATCHES;
        square += batch * batch / BATCHES;
    }
    if (!ok) {
        fprintf(stderr, "%s\n", tess_session_error(session));
        return 1;
    }
    printf("%.4f ± %.4f\n", mean, sqrt((square - mean * mean) / (BATCHES - 1)));
    tess_session_close(session);
}
