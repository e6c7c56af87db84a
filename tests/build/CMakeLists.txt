# SPDX-License-Identifier: Apache-2.0
#
# The project of somebody who uses an installed Tessera; install.sh copies it out and builds it.

cmake_minimum_required(VERSION 3.25)
project(outside LANGUAGES C)
find_package(tessera 0.7 REQUIRED)
add_executable(normal_mean normal_mean.c)
target_link_libraries(normal_mean PRIVATE tessera::tessera)
add_executable(normal_mean_static normal_mean.c)
target_link_libraries(normal_mean_static PRIVATE tessera::tessera_static)
