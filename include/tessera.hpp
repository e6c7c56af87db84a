// SPDX-License-Identifier: Apache-2.0
//
// The C++17 interface, which adds operators, slicing, automatic lifetimes and exceptions to
// tessera.h.
//
//     tessera::session session;
//     auto x = session.make(tess_random_normal, TESS_SHAPE(1000, 1000),
//                           TESS_CHUNKS_AUTO, 0.0, 1.0);
//     auto steps = x(tessera::range(1)) - x(tessera::range(0, -1));
//     double spread = sqrt(mean(steps * steps)).item<double>();
//
// Every C function that returns an array can be called as in
// `tessera::call(tess_sort, x, 0, false)`, and the most common ones also have C++ names. Numbers
// are converted to weak scalars. A session stays open as long as any of its arrays exists. Only one
// thread at a time may use a session and its arrays.

#ifndef TESSERA_HPP
#define TESSERA_HPP

#include <complex>
#include <iterator>
#include <memory>
#include <ostream>
#include <stdexcept>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "tessera.h"

namespace tessera
{

// The exception thrown for every failure. It carries the library's status and error message.
struct error : std::runtime_error {
    error(tess_status why, const char *text) : std::runtime_error(text), status(why)
    {
    }
    tess_status status;
};

// The dtype that corresponds to a C++ type, or TESS_NONE if there is none.
template <class T> inline constexpr auto dtype_of = tess_dtype(tess_buffer_element<T>::dtype);
template <> inline constexpr auto dtype_of<unsigned char> = TESS_U8;

// Returns the index that NumPy writes as `start:stop:step`.
constexpr tess_index
range(int64_t start, int64_t stop = TESS_OPEN, int64_t step = 1)
{
    return TESS_RANGE(start, stop, step);
}

// The index that selects a whole axis, like `:` in NumPy.
inline constexpr tess_index whole = TESS_WHOLE;

// The index that inserts an axis of size 1, like `None` in NumPy.
inline constexpr tess_index newaxis = TESS_NEWAXIS;

class array;

namespace detail
{

// Brackets a call of the C library, as its macros do.
struct call_guard {
    call_guard()
    {
        tess_site_enter_call(nullptr);
    }
    call_guard(const call_guard &) = delete;
    call_guard &operator=(const call_guard &) = delete;
    ~call_guard()
    {
        tess_site_leave(nullptr);
    }
};

// True if a number is passed for a set of axes, or a set for an int. A set has the same type as
// size_t, so only a temporary, such as the result of TESS_AXIS(), is treated as a set.
template <class Parameter, class Argument, class T = std::decay_t<Argument>>
inline constexpr bool is_mixed_up =
    std::is_same_v<Parameter, int> ? std::is_same_v<Argument, tess_axes>
                                   : std::is_same_v<Parameter, tess_axes> &&
                                         std::is_arithmetic_v<T> &&
                                         !(std::is_unsigned_v<T> && sizeof(T) == sizeof(tess_axes));

template <class Function, class Arguments, class = void> inline constexpr bool mixes_up = false;
template <class... Parameter, class... Argument>
inline constexpr bool mixes_up<tess_array *(*)(Parameter...), std::tuple<Argument...>,
                               std::enable_if_t<sizeof...(Parameter) == sizeof...(Argument)>> =
    (is_mixed_up<Parameter, Argument> || ...);

// Return types that select the overloads with and without a warning for such a call.
template <class Function, class... Argument>
using if_mixed_up = std::enable_if_t<mixes_up<Function, std::tuple<Argument...>>, array>;
template <class Function, class... Argument>
using if_in_order = std::enable_if_t<!mixes_up<Function, std::tuple<const Argument &...>>, array>;

class place;

// Closes a session, and then frees the functions that its tasks may have been running.
struct session_closer {
    std::vector<std::shared_ptr<void>> functions;
    void operator()(tess_session *handle)
    {
        tess_session_close(handle);
        functions.clear();
    }
};

struct tensor_deleter {
    void operator()(DLManagedTensorVersioned *tensor) const
    {
        tess_dlpack_free(tensor);
    }
    void operator()(DLManagedTensor *tensor) const
    {
        tess_dlpack_free_legacy(tensor);
    }
};

} // namespace detail

// Owns a DLPack tensor. Call `release()` to pass the tensor to a consumer.
template <class Tensor> using dlpack_ptr = std::unique_ptr<Tensor, detail::tensor_deleter>;

#define TESSERA_MIXED_UP [[deprecated("a set of axes is TESS_AXIS(1), and an axis number is 1")]]

// A shared handle to a session. Copies refer to the same session.
class session
{
  public:
    // Opens a session with tess_session_open_with(). Throws `error` on failure.
    explicit session(const char *where = nullptr, const tess_session_options *options = nullptr)
        : handle_(tess_session_open_with(where, options), detail::session_closer())
    {
        check(tess_session_status(get()));
    }

    // Returns the C handle, which this object still owns.
    tess_session *get() const
    {
        return handle_.get();
    }

    // Throws `error` with the session's last error message unless `status` is TESS_OK.
    void check(tess_status status) const
    {
        if (status != TESS_OK) {
            throw error(status, tess_session_error(get()));
        }
    }

    // Waits until the cluster has `count` workers. See tess_session_wait_for_workers().
    void wait_for_workers(int count, int64_t timeout_ms = -1) const
    {
        check((tess_session_wait_for_workers)(get(), count, timeout_ms));
    }

    // Returns a name for `function` of tess_apply, under which tasks call a copy of `run`. That takes
    // a `tess_task *` and returns a tess_status. The copy lasts as long as the session, and is const,
    // because several threads may call it at once. See tess_session_function().
    template <class Callable> const char *function(Callable run) const
    {
        const auto copy = std::make_shared<Callable>(std::move(run));
        std::get_deleter<detail::session_closer>(handle_)->functions.push_back(copy);
        const auto call = [](tess_task *task) -> tess_status {
            return (*static_cast<const Callable *>(task->user))(task);
        };
        return tess_session_function(get(), call, copy.get(), 0);
    }

    // Calls a C function whose first parameter is the session, and returns the resulting array.
    template <class Function, class... Argument>
    detail::if_in_order<Function, tess_session *, Argument...>
    make(Function function, const Argument &...arguments) const;
    template <class Function, class... Argument>
    TESSERA_MIXED_UP detail::if_mixed_up<Function, tess_session *, Argument...>
    make(Function function, Argument &&...arguments) const;

    // Returns an array that takes ownership of `elements`, which are in C order.
    template <class T>
    array from(std::vector<T> elements, tess_shape shape,
               tess_chunks chunks = TESS_CHUNKS_AUTO) const;

    // Returns an array with a copy of `elements`, which are in C order. See
    // tess_from_memory_copy().
    template <class T>
    array from_copy(const T *elements, tess_shape shape,
                    tess_chunks chunks = TESS_CHUNKS_AUTO) const;

    // Returns a placeholder for buffers of T in C order. See tess_placeholder().
    template <class T> array placeholder(tess_shape shape, tess_chunks chunks = TESS_CHUNKS_AUTO) const;

    // Returns an array that takes ownership of a DLManagedTensorVersioned or a DLManagedTensor,
    // even if it throws. See tess_from_dlpack().
    template <class Tensor>
    array from_dlpack(Tensor *tensor, tess_chunks chunks = TESS_CHUNKS_AUTO) const;

  private:
    std::shared_ptr<tess_session> handle_;
};

// A lazy array. Copies are cheap, and assigning to one does not affect the others.
class array
{
  public:
    // Takes ownership of an array that a C function returned in `home`, outside any scope. Throws
    // `error` if it is a failed array.
    array(const session &home, tess_array *made)
        : home_(home), handle_(made, [home](tess_array *x) { tess_array_free(x); })
    {
        if (tess_array_status(made) != TESS_OK) {
            throw error(tess_array_status(made), tess_array_error(made));
        }
    }

    // Only a variable can be assigned to, because `x[0] = y` would modify a temporary. Write
    // `x.at(0) = y` instead.
    array(const array &) = default;
    array(array &&) = default;
    array &operator=(const array &) & = default;
    array &operator=(array &&) & = default;

    // Returns the C handle, which this object still owns.
    tess_array *get() const
    {
        return handle_.get();
    }
    // Returns the session of the array.
    const session &home() const
    {
        return home_;
    }
    // Returns the element type.
    tess_dtype dtype() const
    {
        return tess_array_dtype(get());
    }
    // Returns the shape.
    tess_shape shape() const
    {
        return tess_array_shape(get());
    }
    // Returns the chunks, which are valid as long as the array.
    tess_chunks chunks() const
    {
        return tess_array_chunks(get());
    }
    // Returns the number of elements.
    int64_t size() const
    {
        return tess_array_count(get());
    }
    // Returns the array converted to `type`. See tess_cast().
    array astype(tess_dtype type) const
    {
        return {home_, (tess_cast)(get(), type)};
    }
    // Returns the array with its axes permuted, by default in reverse order.
    array transpose(tess_order order = TESS_REVERSED) const
    {
        return {home_, (tess_transpose)(get(), order)};
    }

    // Returns a slice. `x(2, whole, range(0, 9, 3))` is `x[2, :, 0:9:3]` in NumPy.
    template <class... Index> array operator()(Index... indices) const
    {
        return {home_, (tess_slice)(get(), tess_indices_of(index_of(indices)...))};
    }
    // Returns a slice along the first axis.
    template <class Index> array operator[](Index index) const
    {
        return (*this)(index);
    }

    // Returns a target for assignment. `x.at(0, whole) = y` is `x[0, :] = y` in NumPy, where `y` is
    // an array or a number. The compound arithmetic assignments such as `+=` also work. Afterwards
    // `x` refers to a new array, and earlier copies of `x` are unchanged.
    template <class... Index> auto at(Index... indices) &;

    // Persists the array with tess_persist() and returns it.
    array persist() const
    {
        const detail::call_guard guard;
        home_.check((tess_persist)(get()));
        return *this;
    }

    // Computes the array and returns its elements in C order, converted to T.
    template <class T> std::vector<T> compute() const
    {
        static_assert(!std::is_same_v<T, bool>, "vector<bool> has no elements; take uint8_t");
        std::vector<T> elements(static_cast<size_t>(size()));
        compute_into(elements.data(), elements.size());
        return elements;
    }
    // Computes the array into a buffer of its shape and dtype, whose strides are in bytes. See
    // tess_compute_strided().
    template <class T> void compute(T *out, const int64_t *strides) const
    {
        static_assert(dtype_of<T> != TESS_NONE, "this type is not a dtype");
        const detail::call_guard guard;
        home_.check((tess_compute_strided)(get(), out, dtype_of<T>, shape(), strides));
    }
    // Computes an array that has exactly one element and returns that element, converted to T.
    template <class T> T item() const
    {
        if (size() != 1) {
            throw error(TESS_ESHAPE, "item: the array does not have exactly one element");
        }
        T element{};
        compute_into(&element, 1);
        return element;
    }
    // Computes the array into a DLManagedTensorVersioned or a DLManagedTensor.
    template <class Tensor = DLManagedTensorVersioned> dlpack_ptr<Tensor> to_dlpack() const
    {
        Tensor *tensor = nullptr;
        if constexpr (std::is_same_v<Tensor, DLManagedTensor>) {
            home_.check((tess_to_dlpack_legacy)(get(), &tensor));
        } else {
            home_.check((tess_to_dlpack)(get(), &tensor));
        }
        return dlpack_ptr<Tensor>(tensor);
    }

  private:
    static tess_index index_of(tess_index index)
    {
        return index;
    }
    static tess_index index_of(int64_t at)
    {
        return TESS_AT(at);
    }
    template <class T,
              class = std::enable_if_t<std::is_floating_point_v<T> || std::is_same_v<T, bool>>>
    [[deprecated("an index must be an integer")]] static tess_index index_of(T at)
    {
        return TESS_AT(static_cast<int64_t>(at));
    }

    template <class T> void compute_into(T *out, size_t count) const
    {
        static_assert(dtype_of<T> != TESS_NONE, "this type is not a dtype");
        const bool drops_part = (dtype() == TESS_C64 || dtype() == TESS_C128) &&
                                dtype_of<T> != TESS_C64 && dtype_of<T> != TESS_C128 &&
                                dtype_of<T> != TESS_BOOL;
        if (drops_part) {
            throw error(TESS_EDTYPE,
                        "compute: the array is complex; take real(x) or a std::complex");
        }
        const detail::call_guard guard;
        home_.check((tess_compute)(astype(dtype_of<T>).get(), out, count * sizeof(T)));
    }

    session home_;
    std::shared_ptr<tess_array> handle_;
};

namespace detail
{

template <class T> inline constexpr bool is_array = std::is_same_v<T, array>;

// The type `array`, provided that every T is an array or a number and at least one is an array.
template <class... T>
using of_operands =
    std::enable_if_t<(is_array<T> || ...) && ((is_array<T> || dtype_of<T> != TESS_NONE) && ...),
                     array>;

template <class First, class... Rest>
const session &
home_of(const First &first, const Rest &...rest)
{
    if constexpr (is_array<First>) {
        return first.home();
    } else {
        return home_of(rest...);
    }
}

template <class T>
array
scalar(const session &home, T value)
{
    if constexpr (std::is_floating_point_v<T>) {
        return home.make(tess_scalar, static_cast<double>(value));
    } else if constexpr (!std::is_integral_v<T>) {
        return {home,
                (tess_complex)(scalar(home, value.real()).get(), scalar(home, value.imag()).get())};
    } else {
        const auto bits = static_cast<int64_t>(value);
        const bool is_weak = dtype_of<T> != TESS_BOOL && (std::is_signed_v<T> || bits >= 0);
        return is_weak ? home.make(tess_scalar_int, bits)
                       : home.make(tess_full_int, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, dtype_of<T>,
                                   bits);
    }
}

// Converts an argument for a C parameter to an object that lives until the call returns.
template <class Parameter, class T>
auto
hold(const session &home, const T &argument)
{
    if constexpr (std::is_same_v<Parameter, tess_array *> && dtype_of<T> != TESS_NONE) {
        return scalar(home, argument);
    } else {
        return argument;
    }
}

template <class T>
auto
plain(const T &argument)
{
    if constexpr (is_array<T>) {
        return argument.get();
    } else {
        return argument;
    }
}

template <class... Parameter, class... Argument>
array
apply(tess_array *(*function)(Parameter...), const Argument &...arguments)
{
    const session &home = home_of(arguments...);
    const call_guard guard;
    return {home, function(plain(hold<Parameter>(home, arguments))...)};
}

// Calls an array creation function. Like the C macros, the overloads keep integers exact and check
// the element type of a buffer.
template <class Function, class... Argument>
tess_array *
source(Function function, const Argument &...arguments)
{
    return function(arguments...);
}

template <class T, class = std::enable_if_t<std::is_integral_v<T>>>
tess_array *
source(decltype(&tess_full) function, tess_session *home, const tess_shape &shape,
       const tess_chunks &chunks, tess_dtype dtype, const T &value)
{
    return function == &tess_full
               ? (tess_full_of)(home, shape, chunks, dtype, TESS_NUMBER(value))
               : function(home, shape, chunks, dtype, static_cast<double>(value));
}

template <class A, class B, class C,
          class = std::enable_if_t<std::is_integral_v<std::common_type_t<A, B, C>>>>
tess_array *
source(decltype(&tess_arange) function, tess_session *home, const A &start, const B &stop,
       const C &step, const tess_chunks &chunks, tess_dtype dtype)
{
    return function == &tess_arange
               ? (tess_arange_of)(home, TESS_NUMBER(start), TESS_NUMBER(stop), TESS_NUMBER(step),
                                  chunks, dtype)
               : function(home, static_cast<double>(start), static_cast<double>(stop),
                          static_cast<double>(step), chunks, dtype);
}

template <class... Parameter, class T, class... Rest>
tess_array *
source(tess_array *(*function)(tess_session *, const void *, tess_dtype, Parameter...),
       tess_session *home, T *data, tess_dtype dtype, const Rest &...rest)
{
    return function(home, data, tess_buffer_check(TESS_BUFFER_READ(data), dtype), rest...);
}

} // namespace detail

template <class Function, class... Argument>
detail::if_in_order<Function, tess_session *, Argument...>
session::make(Function function, const Argument &...arguments) const
{
    const detail::call_guard guard;
    return {*this, detail::source(function, get(), detail::plain(arguments)...)};
}

template <class Function, class... Argument>
detail::if_mixed_up<Function, tess_session *, Argument...>
session::make(Function function, Argument &&...arguments) const
{
    const detail::call_guard guard;
    return {*this, detail::source(function, get(), detail::plain(arguments)...)};
}

template <class T>
array
session::from(std::vector<T> elements, tess_shape shape, tess_chunks chunks) const
{
    if (make(tess_zeros, shape, chunks, dtype_of<T>).size() !=
        static_cast<int64_t>(elements.size())) {
        throw error(TESS_ESHAPE,
                    "from: the shape and the vector differ in their number of elements");
    }
    auto *kept = new std::vector<T>(std::move(elements));
    const auto release = [](void *user) { delete static_cast<std::vector<T> *>(user); };
    return make(tess_from_memory_with, kept->data(), dtype_of<T>, shape, nullptr, chunks, release,
                kept);
}

template <class T>
array
session::from_copy(const T *elements, tess_shape shape, tess_chunks chunks) const
{
    return make(tess_from_memory_copy, elements, dtype_of<T>, shape, nullptr, chunks);
}

template <class T>
array
session::placeholder(tess_shape shape, tess_chunks chunks) const
{
    return make(tess_placeholder, dtype_of<T>, shape, nullptr, chunks);
}

template <class Tensor>
array
session::from_dlpack(Tensor *tensor, tess_chunks chunks) const
{
    if constexpr (std::is_same_v<Tensor, DLManagedTensor>) {
        return make(tess_from_dlpack_legacy, tensor, chunks);
    } else {
        return make(tess_from_dlpack, tensor, chunks);
    }
}

// Files that are joined along their time coordinate. See tess_series_open().
class series
{
  public:
    series(const session &home, const std::vector<std::string> &locations,
           const char *time = "time", const tess_open_options *options = nullptr)
        : home_(home)
    {
        std::vector<const char *> texts;
        for (const std::string &location : locations) {
            texts.push_back(location.c_str());
        }
        tess_series *opened = nullptr;
        home.check((tess_series_open)(home.get(), texts.data(), static_cast<int64_t>(texts.size()),
                                      time, options, &opened));
        handle_.reset(opened, tess_series_close);
    }

    // Returns the C handle, which this object still owns.
    const tess_series *get() const
    {
        return handle_.get();
    }
    // Returns a variable of all files. See tess_series_array().
    array variable(const char *name, tess_chunks chunks = TESS_CHUNKS_AUTO) const
    {
        return home_.make(tess_series_array, get(), name, chunks);
    }

  private:
    session home_;
    std::shared_ptr<tess_series> handle_;
};

// Expressions of placeholders that run many times. See tess_prepare(). A buffer is any contiguous
// container, or a pointer with a number of elements. It must stay in place while runs use it.
class prepared
{
  public:
    // Prepares one or more results. Throws `error` on failure, as all methods do.
    template <class... Array>
    explicit prepared(const array &first, const Array &...others) : home_(first.home())
    {
        const detail::call_guard guard;
        tess_array *const results[] = {first.get(), others.get()...};
        tess_prepared *made = nullptr;
        home_.check((tess_prepare)(results, 1 + sizeof...(others), &made));
        handle_.reset(made, [home = home_](tess_prepared *one) { tess_prepared_free(one); });
    }

    // Returns the C handle, which this object still owns.
    tess_prepared *get() const
    {
        return handle_.get();
    }
    // Makes later runs read `placeholder` from a buffer.
    template <class T> void bind_input(const array &placeholder, const T *data, size_t count)
    {
        static_assert(dtype_of<T> != TESS_NONE, "this type is not a dtype");
        const detail::call_guard guard;
        home_.check(tess_prepared_bind_input_typed(get(), placeholder.get(), data, count * sizeof(T), dtype_of<T>, nullptr));
    }
    template <class Buffer> void bind_input(const array &placeholder, const Buffer &buffer)
    {
        bind_input(placeholder, std::data(buffer), std::size(buffer));
    }
    template <class Buffer> void bind_input(const array &, const Buffer &&) = delete;
    // Makes later runs write result number `index` to a buffer, without converting its elements.
    template <class T> void bind_output(int index, T *out, size_t count)
    {
        static_assert(dtype_of<T> != TESS_NONE, "this type is not a dtype");
        const detail::call_guard guard;
        home_.check(
            tess_prepared_bind_output_typed(get(), index, out, count * sizeof(T), dtype_of<T>, nullptr));
    }
    template <class Buffer> void bind_output(int index, Buffer &buffer)
    {
        bind_output(index, std::data(buffer), std::size(buffer));
    }
    // Does the same for a buffer with strides in bytes. See tess_compute_strided().
    template <class T> void bind_output(int index, T *out, tess_shape shape, const int64_t *strides)
    {
        static_assert(dtype_of<T> != TESS_NONE, "this type is not a dtype");
        const detail::call_guard guard;
        home_.check((tess_prepared_bind_output_strided)(get(), index, out, dtype_of<T>, shape, strides));
    }
    // Computes the results into their buffers.
    void run()
    {
        const detail::call_guard guard;
        home_.check((tess_prepared_run)(get()));
    }

  private:
    session home_;
    std::shared_ptr<tess_prepared> handle_;
};

// Calls a C function and returns the resulting array. At least one argument must be an array.
template <class... Parameter, class... Argument>
detail::if_in_order<tess_array *(*)(Parameter...), Argument...>
call(tess_array *(*function)(Parameter...), const Argument &...arguments)
{
    return detail::apply(function, arguments...);
}

template <class... Parameter, class... Argument>
TESSERA_MIXED_UP detail::if_mixed_up<tess_array *(*)(Parameter...), Argument...>
call(tess_array *(*function)(Parameter...), Argument &&...arguments)
{
    return detail::apply(function, arguments...);
}

// Writes the array as NumPy prints it. See tess_format().
inline std::ostream &
operator<<(std::ostream &out, const array &x)
{
    const detail::call_guard guard;
    const char *text = nullptr;
    x.home().check((tess_format)(x.get(), &text));
    return out << text;
}

// Persists arrays of one session together, so that shared intermediate results are computed once.
inline void
persist(const std::vector<array> &arrays)
{
    std::vector<tess_array *> handles;
    for (const array &x : arrays) {
        handles.push_back(x.get());
    }
    if (!arrays.empty()) {
        const detail::call_guard guard;
        arrays[0].home().check(
            (tess_persist_many)(handles.data(), static_cast<int>(handles.size())));
    }
}

#define TESSERA_BINARY(symbol, name)                                                               \
    template <class X, class Y>                                                                    \
    detail::of_operands<X, Y> operator symbol(const X & x, const Y & y)                            \
    {                                                                                              \
        return call(tess_##name, x, y);                                                            \
    }
#define TESSERA_ASSIGNING(symbol, name)                                                            \
    TESSERA_BINARY(symbol, name)                                                                   \
    template <class Y> detail::of_operands<array, Y> &operator symbol##=(array & x, const Y & y)   \
    {                                                                                              \
        return x = x symbol y;                                                                     \
    }
#define TESSERA_UNARY(symbol, name)                                                                \
    inline array operator symbol(const array &x)                                                   \
    {                                                                                              \
        return call(tess_##name, x);                                                               \
    }
#define TESSERA_MAP(name)                                                                          \
    template <class... X> detail::of_operands<X...> name(const X &...x)                            \
    {                                                                                              \
        return call(tess_##name, x...);                                                            \
    }
// A plain number is not a set of axes: write TESS_AXIS(1) for axis 1.
#define TESSERA_FOLD(name)                                                                         \
    inline array name(const array &x, tess_axes axes = TESS_AXES_ALL)                              \
    {                                                                                              \
        return call(tess_##name, x, axes);                                                         \
    }                                                                                              \
    array name(const array &x, int axes) = delete;

// Operators follow NumPy: `/` is true division, and the result of `%` has the sign of the divisor.
// clang-format off
TESSERA_ASSIGNING(+, add) TESSERA_ASSIGNING(-, subtract) TESSERA_ASSIGNING(*, multiply)
TESSERA_ASSIGNING(/, divide) TESSERA_ASSIGNING(%, remainder) TESSERA_ASSIGNING(&, bitwise_and)
TESSERA_ASSIGNING(|, bitwise_or) TESSERA_ASSIGNING(^, bitwise_xor)
TESSERA_ASSIGNING(<<, bitwise_left_shift) TESSERA_ASSIGNING(>>, bitwise_right_shift)
TESSERA_BINARY(==, equal) TESSERA_BINARY(!=, not_equal) TESSERA_BINARY(<, less)
TESSERA_BINARY(<=, less_equal) TESSERA_BINARY(>, greater) TESSERA_BINARY(>=, greater_equal)
TESSERA_BINARY(&&, logical_and) TESSERA_BINARY(||, logical_or)
TESSERA_UNARY(-, negative) TESSERA_UNARY(+, positive) TESSERA_UNARY(~, bitwise_invert)
TESSERA_UNARY(!, logical_not)
TESSERA_MAP(abs) TESSERA_MAP(sqrt) TESSERA_MAP(cbrt) TESSERA_MAP(power) TESSERA_MAP(exp)
TESSERA_MAP(exp2) TESSERA_MAP(expm1) TESSERA_MAP(log) TESSERA_MAP(log2) TESSERA_MAP(log10)
TESSERA_MAP(log1p) TESSERA_MAP(sin) TESSERA_MAP(cos) TESSERA_MAP(tan) TESSERA_MAP(asin)
TESSERA_MAP(acos) TESSERA_MAP(atan) TESSERA_MAP(atan2) TESSERA_MAP(sinh) TESSERA_MAP(cosh)
TESSERA_MAP(tanh) TESSERA_MAP(hypot) TESSERA_MAP(floor) TESSERA_MAP(ceil) TESSERA_MAP(trunc)
TESSERA_MAP(round) TESSERA_MAP(minimum) TESSERA_MAP(maximum) TESSERA_MAP(clip) TESSERA_MAP(where)
TESSERA_MAP(isnan) TESSERA_MAP(isfinite) TESSERA_MAP(real) TESSERA_MAP(imag) TESSERA_MAP(conj)
TESSERA_MAP(matmul) TESSERA_MAP(zeros_like) TESSERA_MAP(ones_like)
TESSERA_FOLD(sum) TESSERA_FOLD(prod) TESSERA_FOLD(mean) TESSERA_FOLD(min) TESSERA_FOLD(max)
TESSERA_FOLD(argmin) TESSERA_FOLD(argmax) TESSERA_FOLD(any) TESSERA_FOLD(all)

// Returns an array of the shape, chunks and dtype of `x`, filled with a number or another array.
template <class Value> detail::of_operands<array, Value> full_like(const array &x, const Value &value)
{
    const detail::call_guard guard;
    return {x.home(), (tess_full_like)(x.get(), TESS_GIVEN_OPERAND(detail::plain(value)))};
}

// The result of array::at(). Only the temporary can be assigned to, so it never outlives its array.
class detail::place
{
  public:
    place(array &x, const tess_indices &indices) : x_(x), indices_(indices)
    {
    }
    place(const place &) = delete;

    template <class Y> void operator=(const Y &y) &&
    {
        x_ = call(tess_assign, x_, indices_, y);
    }
    void operator=(place &&other) &&
    {
        std::move(*this) = other.read();
    }
#define TESSERA_UPDATE(symbol)                                                                     \
    template <class Y> void operator symbol##=(const Y &y) &&                                      \
    {                                                                                              \
        std::move(*this) = read() symbol y;                                                        \
    }
    TESSERA_UPDATE(+) TESSERA_UPDATE(-) TESSERA_UPDATE(*) TESSERA_UPDATE(/) TESSERA_UPDATE(%)

  private:
    array read() const
    {
        return call(tess_slice, x_, indices_);
    }

    array &x_;
    tess_indices indices_;
};
// clang-format on

template <class... Index>
auto
array::at(Index... indices) &
{
    return detail::place(*this, tess_indices_of(index_of(indices)...));
}

// The description of a NetCDF-4 file. Each method calls the function of tessera/netcdf.h that has
// its name, and throws `error` on failure. Options need not have their `struct_bytes` set.
class netcdf
{
  public:
    explicit netcdf(const session &home)
        : home_(home), handle_(tess_netcdf_new(home.get()),
                               [home](tess_netcdf *file) { tess_netcdf_free(file); })
    {
    }

    // Returns the C handle, which this object still owns.
    tess_netcdf *get() const
    {
        return handle_.get();
    }
    // Adds a variable. `dimensions`, such as "lat,lon", overrides that option unless it is null.
    void add(const char *name, const array &x, const char *dimensions = nullptr,
             tess_netcdf_options options = {})
    {
        options.struct_bytes = sizeof options;
        options.dimensions = dimensions != nullptr ? dimensions : options.dimensions;
        home_.check((tess_netcdf_add)(get(), name, x.get(), &options));
    }
    // Adds attributes to a group, or to the file if `name` is null.
    void group(const char *name, tess_netcdf_options options)
    {
        options.struct_bytes = sizeof options;
        home_.check((tess_netcdf_group)(get(), name, &options));
    }
    // Copies an array of a dataset, or the attributes of a group.
    void copy(const tess_dataset *dataset, const char *name)
    {
        home_.check((tess_netcdf_copy)(get(), dataset, name));
    }
    // Copies the coordinates of the variables that were added so far.
    void copy_coordinates(const tess_dataset *dataset)
    {
        home_.check((tess_netcdf_copy_coordinates)(get(), dataset));
    }
    // Computes the variables and writes the file.
    void save(const char *path) const
    {
        home_.check((tess_netcdf_save)(get(), path));
    }

  private:
    session home_;
    std::shared_ptr<tess_netcdf> handle_;
};

#undef TESSERA_UPDATE
#undef TESSERA_MIXED_UP
#undef TESSERA_BINARY
#undef TESSERA_ASSIGNING
#undef TESSERA_UNARY
#undef TESSERA_MAP
#undef TESSERA_FOLD

} // namespace tessera

#endif
