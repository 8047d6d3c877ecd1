/* The names of the classes, if the file of `gossipfl device header` is there. */
#ifndef GFL_CLASSES_H
#define GFL_CLASSES_H

#include <string.h>

#include "config.h"

#ifndef GFL_CLASS_NAMES
#define GFL_CLASS_NAMES ""
#endif

/* The name of a class, or "unknown" for -1, which gfl_classify returns while there is no model. */
static inline const char *gfl_class_name(int label)
{
    static const char *const names[] = { GFL_CLASS_NAMES };
    return label < 0 || label >= (int)(sizeof names / sizeof *names) ? "unknown" : names[label];
}

/* The number of a class, or -1 if the cluster has none of this name. */
static inline int gfl_class_number(const char *name)
{
    static const char *const names[] = { GFL_CLASS_NAMES };
    for (int i = 0; i < (int)(sizeof names / sizeof *names); i++)
        if (!strcmp(names[i], name))
            return i;
    return -1;
}

#endif
