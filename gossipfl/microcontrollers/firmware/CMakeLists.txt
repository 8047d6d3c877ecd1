# ESP-IDF component. Copy or link this folder to components/gossipfl in your project, or let
# `gossipfl device library esp-idf FOLDER` write it.
#
# Write the cluster's description to src/gossipfl_cluster.h. Or name another header with sizes in your project's
# CMakeLists.txt:
#   idf_build_set_property(COMPILE_OPTIONS "-DGFL_CONFIG=\"${CMAKE_SOURCE_DIR}/sizes.h\"" APPEND)
set(firmware "${CMAKE_CURRENT_LIST_DIR}")
file(GLOB sources "${firmware}/src/*.c" "${firmware}/ports/esp-idf/*.c")
set(requires esp_partition esp_timer esp_hw_support lwip mbedtls)
if("${IDF_VERSION_MAJOR}.${IDF_VERSION_MINOR}" VERSION_GREATER_EQUAL "5.3")
    list(APPEND requires esp_driver_uart)
else()
    list(APPEND requires driver)
endif()
# Later versions get it from idf_component.yml.
if(NOT "${IDF_VERSION_MAJOR}" VERSION_GREATER_EQUAL "6")
    list(APPEND requires mqtt)
endif()
idf_component_register(SRCS ${sources}
                       INCLUDE_DIRS "${firmware}/src" "${firmware}/ports/esp-idf/include"
                       PRIV_REQUIRES ${requires})
# Both ends of a link must round identically.
target_compile_options(${COMPONENT_LIB} PRIVATE -ffp-contract=off)
foreach(option FIXED_POINT MOMENTUM UPLOAD)
    if(CONFIG_GOSSIPFL_${option})
        target_compile_definitions(${COMPONENT_LIB} PUBLIC GFL_${option}=1)
    endif()
endforeach()
if(CONFIG_SECURE_FLASH_ENC_ENABLED)
    # A header that GFL_CONFIG names can set another value.
    target_compile_definitions(${COMPONENT_LIB} PUBLIC GFL_ENCRYPTED_FLASH=1)
endif()
