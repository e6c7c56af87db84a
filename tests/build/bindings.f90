! SPDX-License-Identifier: Apache-2.0
!
! The module against Fortran's own arrays: operators, every structure that is passed, failures.

module kernels
    use tessera
    implicit none
contains
    ! Returns factor * a(i + 1) + b(i), where the context is the factor.
    integer(c_int) function shift_and_add(task) result(status) bind(c)
        type(tess_task), intent(in) :: task
        type(tess_box), pointer :: inputs(:), made
        integer(c_int), pointer :: factor, a(:), b(:), sums(:)
        call c_f_pointer(task%user, factor)
        call c_f_pointer(task%inputs, inputs, [task%input_count])
        call c_f_pointer(task%results, made)
        call c_f_pointer(inputs(1)%data, a, [inputs(1)%count])
        call c_f_pointer(inputs(2)%data, b, [inputs(2)%count])
        call c_f_pointer(made%data, sums, [made%count])
        sums = factor * a(2:) + b
        status = TESS_OK
    end function
end module

program bindings
    use tessera
    use kernels
    implicit none
    integer, target :: a(3, 4)
    integer :: got(3, 4), turned(4, 3), row(2), i
    complex(c_double) :: z
    type(tess_session) :: session
    type(tess_array) :: x, both(2)
    type(tess_shape) :: sizes
    type(c_ptr) :: tensor

    a = reshape([(i, i=1, 12)], shape(a))
    session = tess_session_open_with("embedded"//c_null_char, c_null_ptr)
    x = tess_from(session, a, tess_chunks([2, 3]))

    call expect(tess_array_chunk_size(x, 1, 0_c_int64_t) == 3, "chunks")
    call expect(tess_get(-x + (20 - x) * x**2 / 0.5d0 - (1d0 - x), got) == TESS_OK, "get")
    call expect(all(got == -a + (20 - a) * a**2 * 2 - (1 - a)), "arithmetic")
    call expect(tess_get((x > 2 .and. x <= 5 .and. x /= 4) .or. x == 7 .or. &
                         .not. (x < 12 .and. x >= 2), got) == TESS_OK, "get")
    call expect(all(pack(got, .true.) == [1, 0, 1, 0, 1, 0, 1, 0, 0, 0, 0, 1]), "logic")

    call expect(tess_get(tess_transpose(x, tess_order([1, 0])), turned) == TESS_OK, "get")
    call expect(all(turned == transpose(a)), "order")
    call expect(tess_get(tess_slice(x, tess_indices([tess_index(TESS_INDEX_AT, 2), &
                                                     tess_index(start=1, step=2)])), row) == TESS_OK, "get")
    call expect(all(row == a(3, 2::2)), "indices")
    call expect(tess_get(tess_sum(x, tess_axis(-2)), got(2, :)) == TESS_OK, "get")
    call expect(all(got(2, :) == sum(a, 1)), "a section as the place")

    call expect(tess_modf(x / 2, both(1:), both(2:)) == TESS_OK, "two results")
    call expect(tess_get(tess_sum(tess_complex(both(1), both(2)), TESS_AXES_ALL), z) == TESS_OK, "get")
    call expect(abs(z - (3, 36)) < 1d-12, "complex")
    call expect(tess_get(tess_complex(x, x), got) == TESS_EDTYPE, "complex into integers")
    call expect(tess_persist_many(both, 2) == TESS_OK, "persist several")
    both(1) = tess_ones(session, tess_shape([3, 1]), TESS_CHUNKS_AUTO, TESS_F16)
    sizes = tess_array_shape(tess_concatenate(both, 2_c_int64_t, 1))
    call expect(sizes%ndim == 2 .and. all(sizes%size(:2) == [3, 5]), "lists and shapes")

    call expect(tess_to_dlpack(x * 2, tensor) == TESS_OK, "to DLPack")
    both(1) = tess_from_dlpack(session, tensor, TESS_CHUNKS_AUTO)
    call expect(tess_to_dlpack_legacy(both(1) + 1, tensor) == TESS_OK, "to legacy DLPack")
    call expect(tess_get(tess_from_dlpack_legacy(session, tensor, TESS_CHUNKS_AUTO), got) == TESS_OK, "get")
    call expect(all(got == a * 2 + 1), "through DLPack")
    call expect(tess_to_dlpack(x, tensor) == TESS_OK, "an unused tensor")
    call tess_dlpack_free(tensor)

    call check_times()
    call check_prepared()
    call check_components()
    call check_numbers()
    call check_kernel()
    call check_seed()

    call expect(tess_get(x, turned) == TESS_ESHAPE, "another shape")
    call expect(index(tess_text(tess_session_error(session)), "(4, 3)") > 0, "its message")
    call expect(tess_get(tess_sum(x, tess_axis(99)), i) == TESS_EINVAL, "no axis")
    call expect(tess_get(tess_from(session, a(2, 4:1:-2)), row) == TESS_OK, "get")
    call expect(all(row == a(2, 4:1:-2)), "memory with gaps")
    call expect(tess_get(tess_array(), i) == TESS_EINVAL, "no array")
    got = a
    both(1) = tess_from_copy(session, got)
    both(2) = tess_from_copy(session, got(2, ::2))
    got = 0
    call expect(tess_get(both(1), got) == TESS_OK, "get")
    call expect(tess_get(both(2), row) == TESS_OK, "get")
    call expect(all(got == a) .and. all(row == a(2, ::2)), "copies")
    call write_netcdf()
    call write_zarr()
    call tess_session_close(session)

contains

    subroutine write_netcdf()
        character(4), target :: names = "y,x"//c_null_char
        type(tess_netcdf_options), target :: options
        type(tess_open_options), target :: opening
        type(tess_netcdf) :: file
        type(tess_dataset) :: input
        options = tess_netcdf_options(dimensions=c_loc(names), dtype=TESS_I16, scale_factor=0.5d0, &
                                      deflate_level=3)
        call expect(options%struct_bytes == c_sizeof(options), "the size of the options")
        file = tess_netcdf_new(session)
        call expect(tess_netcdf_add(file, "v"//c_null_char, x, c_loc(options)) == TESS_OK, "add")
        call expect(tess_netcdf_save(file, "a.nc"//c_null_char) == TESS_OK, "save")
        call tess_netcdf_free(file)

        call expect(tess_dataset_open(session, "a.nc"//c_null_char, c_null_ptr, input) == TESS_OK, "open")
        file = tess_netcdf_new(session)
        call expect(tess_netcdf_copy(file, input, "v"//c_null_char) == TESS_OK, "copy")
        call tess_dataset_close(input)
        call expect(tess_netcdf_save(file, "b.nc"//c_null_char) == TESS_OK, "save the copy")
        call tess_netcdf_free(file)
        call execute_command_line("ncdump -s b.nc | tr -d '\n' | grep -q " // &
                                  "'short v(y, x).*_DeflateLevel = 3.* 2, 8, 14, 20,'", exitstat=i)
        call expect(i == 0, "ncdump")

        opening = tess_open_options(decode_cf=.true.)
        call expect(opening%struct_bytes == c_sizeof(opening), "the size of the open options")
        call expect(tess_array_dtype(tess_open(session, "a.nc"//c_null_char, "v"//c_null_char, &
                                               c_loc(opening))) == TESS_F64, "decode_cf")
    end subroutine

    subroutine write_zarr()
        type(tess_store_options), target :: options
        options = tess_store_options(resume=.true.)
        call expect(options%struct_bytes == c_sizeof(options), "the size of the store options")
        do i = 1, 2
            call expect(tess_store(x, "a.zarr"//c_null_char, c_null_char, c_loc(options)) == TESS_OK, "store")
        end do
    end subroutine

    subroutine expect(holds, what)
        logical, intent(in) :: holds
        character(*), intent(in) :: what
        if (holds) return
        print '(3a)', what, ": ", tess_text(tess_session_error(session))
        error stop
    end subroutine

    subroutine check_prepared()
        integer, target :: field(3, 4), doubled(3, 4), wrong(4, 3), ghosts(5, 4)
        integer(c_int64_t), target :: total
        real, target :: floats(3, 4)
        type(tess_array) :: input
        type(tess_prepared) :: prepared
        input = tess_placeholder(session, TESS_I32, shape(field), tess_chunks([2, 3]))
        call expect(tess_prepare([input * 2, tess_sum(input, TESS_AXES_ALL)], prepared) == TESS_OK, "prepare")
        wrong = 0
        floats = 0
        call expect(tess_bind(prepared, input, wrong) == TESS_ESHAPE, "an input of another shape")
        call expect(tess_bind(prepared, input, floats) == TESS_EDTYPE, "an input of another type")
        call expect(tess_bind(prepared, 0, wrong) == TESS_ESHAPE, "an output of another shape")
        call expect(index(tess_text(tess_session_error(session)), "result of shape (3, 4)") > 0, "its message")
        call expect(tess_bind(prepared, input, ghosts(2:4, :)) == TESS_EINVAL, "a section")
        call expect(index(tess_text(tess_session_error(session)), "not contiguous") > 0, "its message")
        field = a
        call expect(tess_bind(prepared, input, field) == TESS_OK, "bind")
        call expect(tess_bind(prepared, 0, doubled) == TESS_OK, "bind")
        call expect(tess_bind(prepared, 1, total) == TESS_OK, "bind")
        do i = 1, 3
            field = field + i
            call expect(tess_prepared_run(prepared) == TESS_OK, "run")
            call expect(all(doubled == 2 * field) .and. total == sum(field), "prepared results")
        end do
        call tess_prepared_free(prepared)
    end subroutine

    ! The size of the type is no multiple of that of its complex component.
    subroutine check_components()
        type particle
            real(c_double) :: x, mass
            complex(c_double) :: wave
            real(c_double) :: charge
        end type
        type(particle), target :: p(3, 4)
        real(c_double), pointer :: masses(:, :)
        complex(c_double), pointer :: waves(:, :)
        complex(c_double) :: plain(3, 4)
        complex(c_double), target :: ghosts(5, 6)
        type(tess_array) :: input
        type(tess_prepared) :: prepared
        p = particle(-1, 0, 0, -2)
        p%mass = a
        p%wave = cmplx(a, -a, c_double)
        masses => p%mass
        waves => p%wave

        call expect(tess_get(tess_from(session, p%mass) + tess_from(session, masses), got) == TESS_OK, "get")
        call expect(all(got == 2 * a), "a component is read in place")
        call expect(tess_array_status(tess_from(session, waves)) == TESS_EINVAL, "a complex component")
        call expect(tess_get(tess_from_copy(session, waves) + tess_from_copy(session, p%wave), plain) == TESS_OK, "get")
        call expect(all(abs(plain - 2 * cmplx(a, -a, c_double)) < 1d-12), "complex components")
        call expect(tess_get(x * 5, masses) == TESS_OK, "get")
        call expect(tess_get(x * 6, p%wave) == TESS_OK, "get")
        call expect(all(nint(p%mass) == 5 * a) .and. all(nint(p%wave%re) == 6 * a), "into components")

        input = tess_placeholder(session, TESS_F64, shape(p))
        call expect(tess_prepare([input], prepared) == TESS_OK, "prepare")
        call expect(tess_bind(prepared, input, p%x) == TESS_EINVAL, "a component as an input")
        call tess_prepared_free(prepared)
        call expect(tess_prepare([x * 7d0, tess_complex(x * 1d0, x * 2d0)], prepared) == TESS_OK, "prepare")
        call expect(tess_bind(prepared, 0, p%mass) == TESS_OK, "bind")
        call expect(tess_bind(prepared, 1, p%wave) == TESS_EINVAL, "a complex component as an output")
        ghosts = 0
        call expect(tess_bind(prepared, 1, ghosts(2:4, 5:2:-1)) == TESS_OK, "bind")
        call expect(tess_prepared_run(prepared) == TESS_OK, "run")
        call expect(all(nint(p%mass) == 7 * a), "a bound component")
        call expect(all(nint(aimag(ghosts(2:4, 5:2:-1))) == 2 * a) .and. nint(real(sum(ghosts))) == sum(a), &
                    "a bound section")
        call expect(all(nint(p%x) == -1) .and. all(nint(p%charge) == -2), "the other components")
        call tess_prepared_free(prepared)
    end subroutine

    subroutine check_numbers()
        procedure(tess_add), pointer :: binary
        type(c_ptr) :: text
        type(tess_array) :: y
        binary => tess_maximum
        y = tess_where(x > 6.5, tess_clip(x, 0, 10_c_int64_t), tess_maximum(3d0, x))
        call expect(tess_get(binary(y, tess_full_like(x, 4)) * 2.0, got) == TESS_OK, "get")
        call expect(all(got == 2 * min(max(a, 4), 10)), "numbers")
        call expect(tess_array_status(tess_add(tess_cast(x, TESS_I8), 300)) == TESS_EOVERFLOW, "300")
        y = tess_ones(session, tess_array_shape(x), tess_array_chunks(x), TESS_I32)
        call expect(tess_array_chunks_total(y) == 4, "the chunks of an array")
        call expect(tess_format(tess_sum(x + y + tess_zeros_like(x), tess_axis(1)), text) == TESS_OK, "format")
        call expect(tess_text(text) == "[26 30 34]", "its text")
        call expect(tess_print(x) == TESS_OK, "print")
        call expect(tess_session_wait_for_workers(session, 1, 0_c_int64_t) == TESS_OK, "workers")
    end subroutine

    subroutine check_kernel()
        integer(c_int), target :: factor = 10
        type(tess_halo), target :: halo = tess_halo(after=1, boundary=TESS_BOUNDARY_PERIODIC)
        type(tess_apply) :: apply
        type(tess_array) :: y
        integer :: sums(5)
        apply%function = tess_session_function(session, c_funloc(shift_and_add), c_loc(factor), c_sizeof(factor))
        y = tess_from_copy(session, [1, 2, 3, 4, 5], tess_chunks([2]))
        call expect(tess_get(tess_map_overlap_each(apply, [y, y], 2, [c_loc(halo), c_null_ptr]), sums) == TESS_OK, "get")
        call expect(all(sums == [21, 32, 43, 54, 15]), "a kernel with a context and halos")
    end subroutine

    subroutine check_seed()
        integer(c_int64_t), target :: seed
        real(c_double), target :: drawn(3)
        real(c_double) :: wanted(3)
        type(tess_array) :: input
        type(tess_prepared) :: prepared
        call tess_random_seed(session, 0_c_int64_t, 0)
        input = tess_random_seed_placeholder(session)
        call expect(tess_prepare([tess_random_uniform(session, tess_shape([3]), TESS_CHUNKS_AUTO, 0d0, 1d0)], &
                                 prepared) == TESS_OK, "prepare")
        call expect(tess_bind(prepared, input, seed) == TESS_OK, "bind")
        call expect(tess_bind(prepared, 0, drawn) == TESS_OK, "bind")
        seed = 42
        call expect(tess_prepared_run(prepared) == TESS_OK, "run")
        call tess_random_seed(session, seed, 0)
        call expect(tess_get(tess_random_uniform(session, tess_shape([3]), TESS_CHUNKS_AUTO, 0d0, 1d0), wanted) &
                    == TESS_OK, "get")
        call expect(all(abs(drawn - wanted) <= 0), "a seed")
        call tess_prepared_free(prepared)
    end subroutine

    subroutine check_times()
        character(*), parameter :: units = "days since 2000-01-01"//c_null_char
        character(len=16, kind=c_char), target :: pattern = "absent*.nc"//c_null_char
        type(tess_array) :: times, months
        type(tess_date) :: dates(2)
        type(tess_series) :: series
        integer(c_int64_t) :: groups
        times = tess_time_encode(session, [tess_date(2000, 2, 29), tess_date(2001, 1, 1, 6)], &
                                 2_c_int64_t, units, dtype=TESS_F64)
        call expect(tess_time_decode(times, units, "noleap"//c_null_char, dates, 2_c_int64_t) == TESS_OK, "decode")
        call expect(all(dates%day == [1, 2]) .and. dates(2)%hour == 6, "dates")
        months = tess_time_labels(times, units, period=TESS_PERIOD_MONTH, groups=groups)
        call expect(tess_get(months, row) == TESS_OK, "get")
        call expect(all(row == [1, 0]) .and. groups == 12, "labels")
        call expect(tess_series_open(session, [c_loc(pattern)], 1_c_int64_t, "time"//c_null_char, &
                                     c_null_ptr, series) == TESS_EIO, "no files")
        call expect(index(tess_text(tess_session_error(session)), "absent*.nc") > 0, "its message")
        call tess_series_close(series)
    end subroutine
end program
