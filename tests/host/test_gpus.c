#include <stdlib.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "gpu/devices.h"
#include "gpu/vendor.h"
#include "host/gpu_order.h"
#include "model/message.h"
#include "spool/gpus.h"
#include "tap.h"

/* In the order of `nvidia-smi -q`. The second GPU has MIG instances, whose sizes come first. */
static const char listing[] = "Attached GPUs                 : 3\n"
                              "GPU 00000000:01:00.0\n"
                              "    Product Name              : NVIDIA GeForce RTX 4090\n"
                              "    MIG Mode\n"
                              "        Current               : N/A\n"
                              "        Pending               : Enabled\n"
                              "    GPU UUID                  : GPU-aaaa\n"
                              "    Minor Number              : 1\n"
                              "    FB Memory Usage\n"
                              "        Total                 : 24564 MiB\n"
                              "    BAR1 Memory Usage\n"
                              "        Total                 : 256 MiB\n"
                              "\n"
                              "GPU 00000000:02:00.0\r\n"
                              "    Product Name              : NVIDIA H100 80GB HBM3\r\n"
                              "    MIG Mode\r\n"
                              "        Current               : Enabled\r\n"
                              "    MIG Device\r\n"
                              "        Shared FB Memory Usage\r\n"
                              "            Total             : 40448 MiB\r\n"
                              "    GPU UUID                  : GPU-bbbb\r\n"
                              "    FB Memory Usage\r\n"
                              "        Total                 : 81559 MiB\r\n"
                              "GPU 00000000:03:00.0\n"
                              "    GPU UUID                  : GPU-cccc\n"
                              "    FB Memory Usage\n"
                              "        Total                 : N/A\n";

static Wafer__HostFacts *parse(const char *text)
{
    Wafer__HostFacts *facts = message_create(&wafer__host_facts__descriptor);

    gpu_vendor.parse_list(text, facts);
    return facts;
}

START_TEST(each_gpu_has_its_own_model_memory_and_mig_mode)
{
    Wafer__HostFacts *facts = parse(listing);
    Wafer__Gpu **gpus = facts->gpus;

    ck_assert_uint_eq(facts->n_gpus, 3);
    ck_assert_str_eq(gpu_vendor.short_model(gpus[0]->model), "RTX 4090");
    ck_assert(gpus[0]->node == 1 && gpus[0]->total_mib == 24564 && !gpus[0]->mig);
    ck_assert_str_eq(gpus[1]->model, "NVIDIA H100 80GB HBM3");
    ck_assert(gpus[1]->total_mib == 81559 && gpus[1]->mig);
    ck_assert(!gpus[2]->model && !gpus[2]->has_total_mib && !gpus[2]->mig);
    wafer__host_facts__free_unpacked(facts, NULL);
}
END_TEST

static const struct {
    uint64_t used_mib, total_mib;
    struct amount limit;
    bool is_full;
} uses[] = {
    { 1900, 8192, { 0, 0 }, false }, /* a desktop on a small card */
    { 2100, 8192, { 0, 0 }, true },         { 8000, 81559, { 0, 0 }, false },
    { 8200, 81559, { 0, 0 }, true },        { 23000, 0, { 0, 0 }, true },
    { 600, 81559, { 500 << 20, 0 }, true }, { 12000, 24564, { 0, 50 }, false },
    { 24564, 24564, { 0, 100 }, false },
};

START_TEST(a_gpu_is_full_above_its_limit)
{
    const Wafer__Gpu gpu = { .memory_mib = uses[_i].used_mib, .total_mib = uses[_i].total_mib };

    ck_assert_int_eq(gpus_is_full(&gpu, uses[_i].limit), uses[_i].is_full);
}
END_TEST

START_TEST(only_compute_processes_count_beside_a_desktop)
{
    Wafer__Gpu gpu = { .uuid = (char *)"GPU-aaaa", .total_mib = 20475 };
    const struct amount none = { 0, 0 };

    gpu_vendor.parse_use("GPU-aaaa, 7, 3534\n", &gpu);
    ck_assert(!gpus_needs_processes(&gpu, none) && gpus_is_full(&gpu, none));
    gpu_vendor.parse_modes("GPU-aaaa, Enabled, Default\n", &gpu);
    gpu_vendor.parse_modes("GPU-aaaa, Disabled, Default\n", &gpu); /* the monitor sleeps */
    ck_assert(gpus_needs_processes(&gpu, none));
    ck_assert(!gpus_needs_processes(&gpu, (struct amount){ 0, 10 }));
    SET(&gpu, compute_mib,
        gpu_vendor.parse_processes(
            "GPU-aaaa, 160\nGPU-bbbb, 9000\nGPU-aaaa, [N/A]\r\nGPU-aaaa, 183", &gpu));
    ck_assert_uint_eq(gpu.compute_mib, 343);
    ck_assert(!gpus_is_full(&gpu, none) && gpus_outside_use(&gpu) == 0);
}
END_TEST

static const struct {
    const char *use, *modes;
    int64_t room_micro;
    uint32_t outside_use;
} samples[] = {
    { "GPU-a, 100, 0", "GPU-a, Disabled, Default", 1000000, 0 }, /* an idle L40S */
    { "GPU-a, 10, 6000", "", 750000, 1 },
    { "GPU-a, 100, 25000", "", 0, 2 },
    { "GPU-a, 0, 0", "GPU-a, Disabled, Exclusive_Process", 0, 0 },
    { "GPU-a, 0, [N/A]", "GPU-a, [N/A], [N/A]", 1000000, 0 }, /* a DGX Spark */
    { "Failed to initialize NVML", "", 1000000, 2 },
};

START_TEST(a_sample_gives_the_room_and_the_outside_use)
{
    Wafer__Gpu gpu = { .uuid = (char *)"GPU-a", .total_mib = 24000 };

    gpu_vendor.parse_use(samples[_i].use, &gpu);
    gpu_vendor.parse_modes(samples[_i].modes, &gpu);
    ck_assert_int_eq(gpus_room_micro(&gpu), samples[_i].room_micro);
    ck_assert_uint_eq(gpus_outside_use(&gpu), samples[_i].outside_use);
}
END_TEST

static const struct {
    const char *text, *list;
    unsigned count, first_number;
    const char *first_uuid;
} choices[] = {
    { listing, NULL, 3, 1, "GPU-aaaa" },
    { listing, "2, 1", 2, 2, "GPU-bbbb" },
    { listing, "GPU-cc", 1, 3, "GPU-cccc" },
    { listing, "none", 1, 1, "" },
    { "Failed to initialize NVML", "2,3", 1, 3, "" },
};

START_TEST(a_chosen_gpu_keeps_the_number_of_its_system)
{
    Wafer__HostFacts *facts = parse(choices[_i].text);
    owned(free) Wafer__Gpu **gpus = NULL;
    owned(free) unsigned *numbers = NULL;

    ck_assert_uint_eq(gpu_order_choose(facts, choices[_i].list, &gpus, &numbers),
                      choices[_i].count);
    ck_assert_uint_eq(numbers[0], choices[_i].first_number);
    ck_assert_str_eq(gpus[0]->uuid, choices[_i].first_uuid);
    wafer__host_facts__free_unpacked(facts, NULL);
}
END_TEST

START_TEST(lists_and_models_are_recognised)
{
    ck_assert(devices_are_valid("0, 2,GPU-aa") && !devices_are_valid("") &&
              !devices_are_valid("-1"));
    ck_assert(!devices_are_valid("MIG-aa") && !devices_are_valid("$RANK"));
    ck_assert_str_eq(gpu_vendor.platform_of("gpu:a100_80gb:4"), "a100x8");
    ck_assert_str_eq(gpu_vendor.platform_of("NVIDIA RTX A1000"), "h100x8");
    ck_assert_uint_eq(gpu_vendor.parse_count("0a1b2c3d-1111-2222-3333-444444444444, 0, 1\n", NULL),
                      1); /* a Jetson */
    ck_assert(!gpu_vendor.is_driver_error("No devices were found"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("gpus");
    TCase *tcase = tcase_create("gpus");

    tcase_add_test(tcase, each_gpu_has_its_own_model_memory_and_mig_mode);
    tcase_add_loop_test(tcase, a_gpu_is_full_above_its_limit, 0, ELEMENTS(uses));
    tcase_add_loop_test(tcase, a_chosen_gpu_keeps_the_number_of_its_system, 0, ELEMENTS(choices));
    tcase_add_test(tcase, only_compute_processes_count_beside_a_desktop);
    tcase_add_loop_test(tcase, a_sample_gives_the_room_and_the_outside_use, 0, ELEMENTS(samples));
    tcase_add_test(tcase, lists_and_models_are_recognised);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
