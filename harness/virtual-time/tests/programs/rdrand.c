// Prints a random number of the processor, or 0 if it has none, and a constant that contains the bytes of `cpuid`.
#include <cpuid.h>
#include <immintrin.h>
#include <stdio.h>

__attribute__((constructor, target("rdrnd"))) static void draw(void) {
    unsigned unused, features, number = 0;
    __cpuid(1, unused, unused, features, unused);
    while (features & bit_RDRND && !_rdrand32_step(&number)) {}
    printf("%u %x\n", number, 0x90a20f90);
}

int main(void) {}
