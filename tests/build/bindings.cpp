// SPDX-License-Identifier: Apache-2.0
//
// tessera.hpp: each operator against that of C++ on numbers, slices, lifetimes and exceptions.

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>

#include "tessera.hpp"

using ints = std::vector<int>;

static int failures = 0;

#define EXPECT(...)                                                                                \
    ((__VA_ARGS__) ? 0 : (std::printf("line %d: %s\n", __LINE__, #__VA_ARGS__), failures++))
#define EXPECT_OPERATOR(symbol)                                                                    \
    EXPECT((x symbol 3).compute<int>() == ints{1 symbol 3, 3 symbol 3, 6 symbol 3});               \
    EXPECT((7 symbol x).compute<int>() == ints{7 symbol 1, 7 symbol 3, 7 symbol 6})

static void
operators_are_those_of_numbers(const tessera::array &x)
{
    EXPECT_OPERATOR(+);
    EXPECT_OPERATOR(-);
    EXPECT_OPERATOR(*);
    EXPECT_OPERATOR(/);
    EXPECT_OPERATOR(%);
    EXPECT_OPERATOR(&);
    EXPECT_OPERATOR(|);
    EXPECT_OPERATOR(^);
    EXPECT_OPERATOR(<<);
    EXPECT_OPERATOR(>>);
    EXPECT_OPERATOR(==);
    EXPECT_OPERATOR(!=);
    EXPECT_OPERATOR(<);
    EXPECT_OPERATOR(<=);
    EXPECT_OPERATOR(>);
    EXPECT_OPERATOR(>=);
    EXPECT((~-+x).compute<int>() == ints{0, 2, 5});
    EXPECT((!(x > 1 && x < 6) || false).compute<int>() == ints{1, 0, 1});
    auto y = x;
    y *= x;
    EXPECT(sum(y).item<int>() == 46 && sum(x).item<int>() == 10);
}

static void
numbers_are_weak(const tessera::array &x)
{
    EXPECT((x + 1L).dtype() == TESS_I32 && (x.astype(TESS_F32) * 0.5).dtype() == TESS_F32);
    EXPECT(all(x < UINT64_MAX).item<bool>());
    EXPECT((x[1] * std::complex(0.0, 2.0)).item<std::complex<double>>() == std::complex(0.0, 6.0));
    EXPECT(tessera::call(tess_roll, where(x > 1, x, 9), 1, 0).compute<int>() == ints{6, 9, 3});
}

static void
slices_are_numpys(const tessera::session &session)
{
    const auto x =
        session.from(ints{0, 1, 2, 3, 4, 5}, TESS_SHAPE(2, 3), TESS_CHUNKS(1, 2)).persist();
    EXPECT(x(-1, tessera::range(TESS_OPEN, TESS_OPEN, -2)).compute<int>() == ints{5, 3});
    EXPECT(x.transpose()[1].compute<int>() == ints{1, 4});
    EXPECT(x(tessera::whole, tessera::newaxis).shape().ndim == 3);
    EXPECT(sum(x, TESS_AXIS(1)).compute<int>() == ints{3, 12});
    EXPECT(x[tessera::range(0, 0)].compute<int>().empty());
}

template <class Call>
static bool
throws(tess_status status, const char *word, Call call)
{
    try {
        call();
    } catch (const tessera::error &error) {
        return error.status == status && std::strstr(error.what(), word) != nullptr;
    }
    return false;
}

static void
failures_are_thrown(const tessera::array &x)
{
    const tessera::session other("embedded");
    EXPECT(throws(TESS_EINDEX, "slice", [&] { x[3]; }));
    EXPECT(throws(TESS_ESHAPE, "item", [&] { x.item<int>(); }));
    int field[] = {1, 2};
    const auto copy = other.from_copy(field, TESS_SHAPE(2));
    field[0] = 9;
    EXPECT(copy.compute<int>() == ints{1, 2});
    EXPECT(throws(TESS_ESHAPE, "from", [&] { other.from(ints{1}, TESS_SHAPE(2)); }));
    EXPECT(throws(TESS_ESESSION, "add", [&] { return x + other.make(tess_scalar, 1.0); }));
    EXPECT(throws(TESS_EINDEX, "take", [&] { tessera::call(tess_take, x, x, 0).compute<int>(); }));
}

// Assignment to a temporary would change nothing, so it does not compile.
static_assert(!std::is_assignable_v<tessera::array, tessera::array>);
static_assert(!std::is_assignable_v<tessera::array, const tessera::array &>);
static_assert(!std::is_assignable_v<tessera::array, int>);
static_assert(!std::is_assignable_v<tessera::detail::place &, int>);

static void
assignment_changes_only_the_variable(const tessera::session &session)
{
    auto x = session.from(ints{0, 1, 2, 3, 4, 5}, TESS_SHAPE(2, 3), TESS_CHUNKS(1, 2));
    const auto before = x;
    auto row = x[0];
    row = x[1];
    EXPECT(row.compute<int>() == ints{3, 4, 5} && x.compute<int>() == ints{0, 1, 2, 3, 4, 5});
    x.at(0) = x[1];
    x.at(0, 1) = 9;
    x.at(tessera::whole, -1) += 10;
    x.at(1, 0) = x.at(0, 1);
    EXPECT(x.compute<int>() == ints{3, 9, 15, 9, 4, 15});
    EXPECT(before.compute<int>() == ints{0, 1, 2, 3, 4, 5});
    EXPECT(throws(TESS_EINDEX, "", [&] { x.at(2) = 0; }));
    tessera::persist({x, row});
    EXPECT(sum(x).item<int>() == 55 && sum(row).item<int>() == 12);
}

static void
no_part_of_a_number_is_lost(const tessera::session &session)
{
    const int64_t big = 9007199254740993;
    EXPECT(
        session.make(tess_full, TESS_SHAPE(1), TESS_CHUNKS_AUTO, TESS_I64, big).item<int64_t>() ==
        big);
    EXPECT(session.make(tess_arange, big, big + 1, 1, TESS_CHUNKS_AUTO, TESS_I64).item<int64_t>() ==
           big);
    const auto z = session.from(std::vector{std::complex(1.0, 2.0)}, TESS_SHAPE(1));
    EXPECT(throws(TESS_EDTYPE, "complex", [&] { z.compute<double>(); }));
    std::complex<double> out;
    EXPECT(tess_compute(real(z).get(), &out, sizeof out) == TESS_EDTYPE);
    EXPECT(tess_compute(z.get(), &out, sizeof out) == TESS_OK && out == std::complex(1.0, 2.0));
    const float parts[2] = {1, 2};
    EXPECT(session.make(tess_from_memory, parts, TESS_F32, TESS_SHAPE(2), nullptr, TESS_CHUNKS_AUTO)
               .compute<int>() == ints{1, 2});
}

static void
arrays_pass_through_dlpack(const tessera::array &x)
{
    const tessera::session other("embedded");
    auto tensor = (x * 2).to_dlpack();
    tensor = (x * 3).to_dlpack();
    const auto y = other.from_dlpack(tensor.release(), TESS_CHUNKS(1));
    auto legacy = (y + 1).to_dlpack<DLManagedTensor>();
    EXPECT(other.from_dlpack(legacy.release()).compute<int>() == ints{4, 10, 19});
    EXPECT(throws(TESS_EINVAL, "from_dlpack", [&] { other.from_dlpack(tensor.release()); }));
}

static void
times_have_labels(const tessera::session &session)
{
    const char *units = "days since 2000-01-01";
    const tess_date dates[] = {{2000, 2, 30, 0, 0, 0, 0}, {2001, 1, 1, 0, 0, 0, 0}};
    const auto times = session.make(tess_time_encode, dates, 2, units, "360_day", TESS_I64);
    int64_t groups = 0;
    const auto months = call(tess_time_labels, times, units, "360_day", TESS_PERIOD_MONTH, &groups);
    EXPECT(months.compute<int>() == ints{1, 0} && groups == 12);
    EXPECT(call(tess_rolling, times, TESS_STATISTIC_SUM, 2, 0, false, 1).compute<int>() ==
           ints{59, 419});
    EXPECT(throws(TESS_EIO, "absent*.nc",
                  [&] { tessera::series(session, {"absent*.nc"}).variable("t"); }));
}

static void
netcdf_is_written(const tessera::array &x)
{
    tessera::netcdf file(x.home());
    tess_netcdf_options options = {};
    options.deflate_level = 1;
    file.add("v", x * 2, "x", options);
    file.save("a.nc");
    EXPECT(std::system("ncdump a.nc | grep -q 'v = 2, 6, 12 ;'") == 0);
    EXPECT(
        throws(TESS_ESHAPE, "'x' has size 3", [&] { file.add("w", x[tessera::range(1)], "x"); }));
}

static void
prepared_computes_read_their_buffers(const tessera::session &session)
{
    const auto x = session.placeholder<int>(TESS_SHAPE(3), TESS_CHUNKS(2));
    tessera::prepared job(x * 2, max(x));
    ints in{1, 5, 2};
    int doubled[3] = {};
    int largest = 0;
    EXPECT(throws(TESS_EINVAL, "no buffer", [&] { job.run(); }));
    std::vector<float> floats(3);
    EXPECT(throws(TESS_EDTYPE, "float32", [&] { job.bind_input(x, floats); }));
    EXPECT(throws(TESS_EBUFFER, "12 bytes", [&] { job.bind_output(0, &largest, 1); }));
    job.bind_input(x, in);
    job.bind_output(0, doubled);
    job.bind_output(1, &largest, 1);
    job.run();
    EXPECT(doubled[2] == 4 && largest == 5);
    in[2] = 9;
    job.run();
    EXPECT(doubled[2] == 18 && largest == 9);
}

static void
results_go_to_buffers_with_strides(const tessera::array &x)
{
    int pairs[3][2] = {};
    const int64_t stride = sizeof pairs[0];
    tessera::prepared job(-x);
    x.compute(&pairs[0][0], &stride);
    job.bind_output(0, &pairs[0][1], x.shape(), &stride);
    job.run();
    EXPECT(pairs[1][0] == 3 && pairs[2][0] == 6 && pairs[1][1] == -3 && pairs[2][1] == -6);
}

static tess_status
throwing(tess_task *task)
{
    if (task->arguments.integers[0] == 0) {
        throw std::out_of_range("no such cell");
    }
    if (task->arguments.integers[0] == 1) {
        throw std::bad_alloc();
    }
    throw 7;
}

static void
exceptions_of_kernels_are_errors(const tessera::array &x)
{
    const tess_function function = {"throwing", throwing, nullptr};
    const char *const texts[] = {"no such cell", "bad_alloc", "no std::exception"};
    EXPECT(tess_function_register(&function) == TESS_OK);
    for (int64_t kind = 0; kind < 3; kind++) {
        tess_apply how = {};
        how.function = "throwing";
        how.arguments.integers = &kind;
        how.arguments.integer_count = 1;
        tess_array *input = x.get();
        const tessera::array y(x.home(), tess_map_blocks(&how, &input, 1));
        EXPECT(throws(kind == 1 ? TESS_ENOMEM : TESS_EINVAL, texts[kind], [&] { y.compute<int>(); }));
    }
}

static void
exceptions_in_modules_are_errors(const tessera::array &x)
{
    EXPECT(tess_module_load("throwing_module.so", nullptr, 0) == TESS_OK);
    tess_apply how = {};
    how.function = "throwing_in_module";
    tess_array *input = x.get();
    const tessera::array y(x.home(), tess_map_blocks(&how, &input, 1));
    EXPECT(throws(TESS_EINVAL, "from a module", [&] { y.compute<int>(); }));
}

static std::string
text_of(const tessera::array &x)
{
    std::ostringstream out;
    out << x;
    return out.str();
}

static void
c_functions_take_numbers(const tessera::array &x)
{
    const auto text = [&](tess_array *made) { return text_of({x.home(), made}); };
    const size_t size = 4;
    EXPECT(text(tess_multiply(x.get(), 0.5f)) == "[0.5 1.5 3. ]");
#if defined(__FLT16_MANT_DIG__) && (defined(__clang__) || __GNUC__ >= 13)
    EXPECT(text(tess_multiply(x.get(), static_cast<_Float16>(0.5))) == "[0.5 1.5 3. ]");
#endif
    EXPECT(text(tess_subtract(size, tess_clip(x.get(), 0, 5L))) == "[ 3  1 -1]");
    EXPECT(text(tess_add(x.get(), std::complex<float>(0, 2))) == "[1.+2.j 3.+2.j 6.+2.j]");
    EXPECT(text(tess_where(tess_greater(x.get(), 2), true, false)) == "[False  True  True]");
    EXPECT(tess_array_status(tess_add(x.get(), nullptr)) == TESS_EINVAL);
    EXPECT(tess_array_status(tess_add(x.get(), NULL)) == TESS_EINVAL);
}

static void
arrays_are_made_like_others(const tessera::array &x)
{
    EXPECT(text_of(zeros_like(x) - ones_like(x)) == "[-1 -1 -1]");
    EXPECT(text_of(full_like(x, 2.5) + full_like(x, x[1])) == "[5 5 5]");
    EXPECT(throws(TESS_EOVERFLOW, "full_like", [&] { full_like(x, 1L << 40); }));
    EXPECT(x.home().make(tess_ones, x.shape(), x.chunks(), TESS_F32).chunks().step[0] == 2);
    x.home().wait_for_workers(1);
    EXPECT(throws(TESS_EINVAL, "only worker", [&] { x.home().wait_for_workers(2); }));
}

static void
lambdas_are_functions_on_chunks(const tessera::array &x)
{
    const auto scaled = [&](int factor) {
        tess_apply how = {};
        how.function = x.home().function([factors = ints{factor}](tess_task *task) {
            for (int64_t i = 0; i < task->results->count; i++) {
                static_cast<int *>(task->results->data)[i] =
                    factors.at(factors[0] < 0) * static_cast<const int *>(task->inputs->data)[i];
            }
            return TESS_OK;
        });
        tess_array *input = x.get();
        return tessera::array(x.home(), tess_map_blocks(&how, &input, 1));
    };
    EXPECT((scaled(2) + scaled(10)).compute<int>() == ints{12, 36, 72});
    EXPECT(throws(TESS_EINVAL, "exception", [&] { scaled(-1).compute<int>(); }));
}

int
main()
{
    // The array outlives both the vector and the object of its session.
    const auto x = tessera::session("embedded").from(ints{1, 3, 6}, TESS_SHAPE(3), TESS_CHUNKS(2));
    operators_are_those_of_numbers(x);
    numbers_are_weak(x);
    slices_are_numpys(x.home());
    failures_are_thrown(x);
    times_have_labels(x.home());
    assignment_changes_only_the_variable(x.home());
    no_part_of_a_number_is_lost(x.home());
    arrays_pass_through_dlpack(x);
    netcdf_is_written(x);
    prepared_computes_read_their_buffers(x.home());
    results_go_to_buffers_with_strides(x);
    exceptions_of_kernels_are_errors(x);
    exceptions_in_modules_are_errors(x);
    c_functions_take_numbers(x);
    arrays_are_made_like_others(x);
    lambdas_are_functions_on_chunks(x);
    return failures > 0;
}
