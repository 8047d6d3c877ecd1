#include "products.h"

#include "config.h" /* how Arduino rounds */

/* FOUR declares the variables v0 to v3. LOAD and STORE copy them from or to memory, and move the
 * pointer on. Arm's floating-point unit does this in one instruction if the registers are
 * neighbours, but compilers do not use it by themselves. */
#if defined __GNUC__ && defined __arm__ && defined __ARM_FP
#define FOUR(v, r0, r1, r2, r3)                                    \
    register float v##0 __asm__(r0), v##1 __asm__(r1), v##2 __asm__(r2), v##3 __asm__(r3)
#define LOAD(v, from)                                              \
    __asm__("vldmia %0!, {%1, %2, %3, %4}"                         \
            : "+r"(from), "=t"(v##0), "=t"(v##1), "=t"(v##2), "=t"(v##3) \
            : "m"(*(const float(*)[4])(from)))
#define STORE(v, to)                                               \
    __asm__("vstmia %0!, {%2, %3, %4, %5}"                         \
            : "+r"(to), "=m"(*(float(*)[4])(to))                   \
            : "t"(v##0), "t"(v##1), "t"(v##2), "t"(v##3))
#else
#define FOUR(v, r0, r1, r2, r3) float v##0, v##1, v##2, v##3
#define LOAD(v, from) \
    (v##0 = (from)[0], v##1 = (from)[1], v##2 = (from)[2], v##3 = (from)[3], (from) += 4)
#define STORE(v, to) \
    ((to)[0] = v##0, (to)[1] = v##1, (to)[2] = v##2, (to)[3] = v##3, (to) += 4)
#endif

/* The sums of four units, which share the loads of the inputs. Returns the weights of the next. */
static const float *four_sums(const float *first, const float *inputs, uint32_t width, float *sums)
{
    const float *second = first + width, *third = second + width, *fourth = third + width;
    float a = 0, b = 0, c = 0, d = 0;
    FOUR(x, "s4", "s5", "s6", "s7");
    FOUR(w, "s8", "s9", "s10", "s11");
    FOUR(v, "s12", "s13", "s14", "s15");
    for (; width >= 4; width -= 4) {
        LOAD(x, inputs);
        LOAD(w, first);
        LOAD(v, second);
        a += w0 * x0, b += v0 * x0;
        a += w1 * x1, b += v1 * x1;
        a += w2 * x2, b += v2 * x2;
        a += w3 * x3, b += v3 * x3;
        LOAD(w, third);
        LOAD(v, fourth);
        c += w0 * x0, d += v0 * x0;
        c += w1 * x1, d += v1 * x1;
        c += w2 * x2, d += v2 * x2;
        c += w3 * x3, d += v3 * x3;
    }
    for (; width; width--, inputs++) {
        a += *first++ * *inputs;
        b += *second++ * *inputs;
        c += *third++ * *inputs;
        d += *fourth++ * *inputs;
    }
    sums[0] = a;
    sums[1] = b;
    sums[2] = c;
    sums[3] = d;
    return fourth;
}

void gfl_products(const float *weights, const float *inputs, uint32_t width, float *sums,
                  uint32_t units)
{
    for (; units >= 4; units -= 4, sums += 4)
        weights = four_sums(weights, inputs, width, sums);
    for (; units; units--) {
        float total = 0;
        for (uint32_t i = 0; i < width; i++)
            total += *weights++ * inputs[i];
        *sums++ = total;
    }
}

void gfl_add_scaled(float *weights, float factor, const float *inputs, uint32_t width)
{
    FOUR(x, "s4", "s5", "s6", "s7");
    FOUR(w, "s8", "s9", "s10", "s11");
    for (; width >= 4; width -= 4) {
        const float *from = weights;
        LOAD(x, inputs);
        LOAD(w, from);
        w0 += factor * x0;
        w1 += factor * x1;
        w2 += factor * x2;
        w3 += factor * x3;
        STORE(w, weights);
    }
    for (; width; width--)
        *weights++ += factor * *inputs++;
}

/* total + four products. The second and third weight are exchanged, because the DSP extension takes
 * bytes 0 and 2 of a word, and then bytes 1 and 3. */
static inline int32_t add_four(int32_t total, const int8_t *weights, const int16_t *codes)
{
#if defined __GNUC__ && defined __ARM_FEATURE_DSP
    uint32_t four, first, second, even, odd;
    __builtin_memcpy(&four, weights, 4);
    __builtin_memcpy(&first, codes, 4);
    __builtin_memcpy(&second, codes + 2, 4);
    __asm__("sxtb16 %0, %1" : "=r"(even) : "r"(four));
    __asm__("sxtb16 %0, %1, ror #8" : "=r"(odd) : "r"(four));
    __asm__("smlad %0, %1, %2, %0" : "+r"(total) : "r"(even), "r"(first));
    __asm__("smlad %0, %1, %2, %0" : "+r"(total) : "r"(odd), "r"(second));
    return total;
#else
    return total + weights[0] * codes[0] + weights[2] * codes[1] + weights[1] * codes[2]
         + weights[3] * codes[3];
#endif
}

void gfl_add_int8_products(int32_t *sums, uint32_t units, const int8_t *weights,
                           const int16_t *codes, uint32_t width)
{
    const int16_t *end = codes + width;
    for (; units >= 2; units -= 2) {
        const int8_t *next = weights + width;
        int32_t a = sums[0], b = sums[1];
        for (const int16_t *code = codes; code < end; code += 4, weights += 4, next += 4) {
            a = add_four(a, weights, code);
            b = add_four(b, next, code);
        }
        *sums++ = a;
        *sums++ = b;
        weights = next;
    }
    if (units)
        for (; codes < end; codes += 4, weights += 4)
            *sums = add_four(*sums, weights, codes);
}
