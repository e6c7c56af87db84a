# SPDX-License-Identifier: Apache-2.0
#
# Makes tessera.f90 from the public headers, so that the two cannot differ. It is installed as source,
# because a compiled module suits one version of one compiler. A function of sessions or arrays is in
# it if all its types are in the table here; one that takes a callback is not, except for
# tess_session_function().
#
#   cmake -DINCLUDE=include -DOUT=tessera.f90 -P cmake/fortran/module.cmake

cmake_minimum_required(VERSION 3.25...4.4)

include(${CMAKE_CURRENT_LIST_DIR}/numbers.cmake)

# A type of C, with _ for blanks and P for stars, and what it is in Fortran.
set(value_int "integer(c_int)")
set(value_uint32_t "integer(c_int32_t)")
set(value_int64_t "integer(c_int64_t)")
set(value_uint64_t "integer(c_int64_t)")
set(value_tess_axes "integer(c_int64_t)")
set(value_size_t "integer(c_size_t)")
set(value_double "real(c_double)")
set(value_bool "logical(c_bool)")
foreach(name void const_void const_char)
    set(value_${name}_P "type(c_ptr)")
endforeach()
foreach(name tess_shape tess_chunks tess_order tess_indices)
    set(value_${name} "type(${name})")
endforeach()
foreach(name tess_array tess_session tess_series tess_netcdf tess_dataset tess_entry tess_prepared)
    set(value_${name}_P "type(${name})")
    set(value_const_${name}_P "type(${name})")
endforeach()

# Parameters that are lists. One that is left out is NULL; a single result is a list of one.
set(list_const_char_P "character(kind=c_char), intent(in)")
set(list_const_char_Pconst_P "type(c_ptr), intent(in)")
set(list_const_tess_date_P "type(tess_date), intent(in)")
set(list_tess_date_P "type(tess_date), intent(inout)")
set(list_const_tess_shape_P "type(tess_shape), intent(in)")
set(list_const_int_P "integer(c_int), intent(in)")
set(list_const_int64_t_P "integer(c_int64_t), intent(in)")
set(list_const_double_P "real(c_double), intent(in)")
set(list_tess_array_Pconst_P "type(tess_array), intent(in)")
set(list_const_tess_halo_P "type(tess_halo), intent(in)")
set(list_const_tess_halo_Pconst_P "type(c_ptr), intent(in)")
set(list_tess_array_PP "type(tess_array), intent(inout)")

# A tensor of DLPack is a plain pointer, which an output parameter returns.
foreach(name DLManagedTensor DLManagedTensorVersioned)
    set(value_struct_${name}_P "type(c_ptr)")
    set(output_struct_${name}_PP "type(c_ptr)")
endforeach()
set(output_tess_series_PP "type(tess_series)")
set(output_tess_dataset_PP "type(tess_dataset)")
set(output_tess_entry_PP "type(tess_entry)")
set(output_int64_t_P "integer(c_int64_t)")
set(output_const_char_PP "type(c_ptr)")

# Structures that are passed by reference.
set(input_const_tess_apply_P "type(tess_apply)")

# Sets `type` and `name` by a declaration such as "const int *axes".
function(split_declaration text)
    string(REGEX MATCH "^ *(.*[ *])([a-z0-9_]+)$" found "${text}")
    set(name "${CMAKE_MATCH_2}" PARENT_SCOPE)
    string(STRIP "${CMAKE_MATCH_1}" type)
    string(REPLACE "*" "P" type "${type}")
    string(MAKE_C_IDENTIFIER "${type}" type)
    set(type "${type}" PARENT_SCOPE)
endfunction()

function(add_interface head parameters)
    set(names "")
    set(dummies "")
    string(REPLACE "," ";" parameters "${parameters}")
    foreach(parameter IN LISTS parameters)
        split_declaration("${parameter}")
        list(APPEND names ${name})
        string(REGEX REPLACE "^const_tess_.*_options_P$" const_void_P type "${type}")
        if(DEFINED list_${type})
            list(APPEND dummies "${list_${type}}, optional :: ${name}(*)")
        elseif(DEFINED input_${type})
            list(APPEND dummies "${input_${type}}, intent(in) :: ${name}")
        elseif(DEFINED output_${type})
            list(APPEND dummies "${output_${type}}, intent(out) :: ${name}")
        elseif(DEFINED value_${type})
            list(APPEND dummies "${value_${type}}, value, intent(in) :: ${name}")
        else()
            return()
        endif()
    endforeach()
    list(TRANSFORM dummies REPLACE "^(.+)$" "            \\1\n" OUTPUT_VARIABLE lines)
    list(JOIN lines "" lines)
    split_declaration("${head}")
    if(type STREQUAL "void")
        set(kind subroutine)
    elseif(DEFINED value_${type})
        set(kind function)
        string(APPEND lines "            ${value_${type}} :: ${name}\n")
    else()
        return()
    endif()
    add_numbers(${name} "${value_${type}}" "${names}" "${dummies}")
    list(JOIN names ", " names)
    string(APPEND interfaces "        ${kind} ${name}( &\n                ${names}) bind(c)\n"
                             "            import\n${lines}        end ${kind}\n")
    return(PROPAGATE interfaces generics procedures specifics_${name})
endfunction()

# Fortran knows no case, so a constant that is spelled as a function gets _ behind its name.
function(add_enum body)
    string(REGEX MATCHALL "TESS_[A-Z0-9_]+( = -?[0-9]+)?" members "${body}")
    string(APPEND enums "    enum, bind(c)\n")
    foreach(member IN LISTS members)
        string(REGEX MATCH "^[^ ]+" name "${member}")
        string(TOLOWER "${name}" lower)
        if(api MATCHES "[ *]${lower}\\(")
            string(REPLACE ${name} ${name}_ member "${member}")
        endif()
        string(APPEND enums "        enumerator :: ${member}\n")
    endforeach()
    set(enums "${enums}    end enum\n" PARENT_SCOPE)
endfunction()

# Fills a template in, and adds its two parts to `generics` and `procedures`.
function(add_template file)
    file(READ ${file} text)
    string(CONFIGURE "${text}" text @ONLY)
    string(REGEX MATCH "\n\n(.*)contains(.*)" found "${text}")
    set(generics "${generics}${CMAKE_MATCH_1}" PARENT_SCOPE)
    set(procedures "${procedures}${CMAKE_MATCH_2}" PARENT_SCOPE)
endfunction()

# All headers as one line, without comments.
file(GLOB headers ${INCLUDE}/tessera/*.h)
foreach(header IN LISTS headers)
    file(READ ${header} text)
    string(REGEX REPLACE "//[^\n]*" "" text "${text}")
    string(REGEX REPLACE "[ \n]+" " " text "${text}")
    string(APPEND api "${text}")
endforeach()

string(REGEX MATCHALL "ROW\\([A-Z]+, \"" statuses "${api}")
string(REPLACE "ROW(" "TESS_" statuses "${statuses}")
add_enum("${statuses}")
set(value_tess_status "${value_int}")
string(REGEX MATCHALL "enum [a-z_ ]*{( TESS_[A-Z0-9_]+( = -?[0-9]+)?,?)+ }" plain_enums "${api}")
foreach(enum IN LISTS plain_enums)
    add_enum("${enum}")
    if(enum MATCHES "enum ([a-z_]+)")
        set(value_${CMAKE_MATCH_1} "${value_int}")
    endif()
endforeach()

string(REGEX MATCHALL "TESS_API [a-z0-9_ *]+\\([A-Za-z0-9_ *,]+\\)" declarations "${api}")
list(FILTER declarations INCLUDE REGEX
     "tess_(array|session|series|netcdf|dataset_close|entry_free|dlpack|dtype|status_|prepared)")
list(FILTER declarations EXCLUDE REGEX "tess_(placeholder|print)\\(") # the template has its own
list(REMOVE_DUPLICATES declarations)
foreach(declaration IN LISTS declarations)
    string(REGEX MATCH "TESS_API (.*)\\((.*)\\)" found "${declaration}")
    add_interface("${CMAKE_MATCH_1}" "${CMAKE_MATCH_2}")
endforeach()

set(dtypes BOOL I8 I16 I32 I64 F32 F64 C64 C128)
set(types "logical(c_bool)" "integer(c_int8_t)" "integer(c_int16_t)" "integer(c_int32_t)"
          "integer(c_int64_t)" "real(c_float)" "real(c_double)" "complex(c_float)" "complex(c_double)")
foreach(dtype type IN ZIP_LISTS dtypes types)
    add_template(${CMAKE_CURRENT_LIST_DIR}/element.f90.in)
endforeach()

set(symbols + - * / ** == /= < <= > >= .and. .or.)
set(names add subtract multiply divide power equal not_equal less less_equal greater greater_equal
          logical_and logical_or)
foreach(symbol name IN ZIP_LISTS symbols names)
    string(APPEND generics "    interface operator(${symbol})\n"
                           "        procedure tess_${name}, ${specifics_tess_${name}}\n"
                           "    end interface\n")
endforeach()

file(REMOVE ${OUT})
configure_file(${CMAKE_CURRENT_LIST_DIR}/tessera.f90.in ${OUT} @ONLY)
