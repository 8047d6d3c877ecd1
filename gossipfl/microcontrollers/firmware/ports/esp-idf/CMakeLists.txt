# For projects that name this folder in EXTRA_COMPONENT_DIRS.
include("${CMAKE_CURRENT_LIST_DIR}/../../CMakeLists.txt")
