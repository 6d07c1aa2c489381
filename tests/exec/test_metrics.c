#include <string.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "exec/output/progress.h"
#include "host/setup/platforms.h"
#include "tap.h"

static struct progress progress;

static void print(uint32_t rank, const char *lines)
{
    owned(free) char *copy = text_copy(lines);

    for (char *rest = copy, *line; (line = strsep(&rest, "\n"));)
        progress_read(&progress, rank, line, 1);
}

static char *latest_text(void)
{
    const Wafer__Metrics *metrics = latest_message(&progress.latest);
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    for (size_t i = 0; metrics && i < metrics->n_values; i++)
        buffer_format(&text, "%s%s=%s", i ? " " : "", metrics->values[i]->key,
                      metrics->values[i]->value);
    return buffer_text(&text);
}

static const struct {
    const char *printed, *kept;
} lines[] = {
    { "val_loss: 0.0082 val_acc: 0.99", "val_loss=0.0082 val_acc=0.99" },
    { "epoch=3 val/acc=0.5,mAP@0.5=0.25", "val/acc=0.5 mAP@0.5=0.25" },
    { "Epoch 2/9 | Train Loss: 0.31 | Val Acc: 93.10% | AUC-ROC: 0.8 | F1: 0.7",
      "train_loss=0.31 val_acc=93.1 AUC-ROC=0.8 F1=0.7" },
    { "Val. Acc.: 80 %", "val_acc=80" },
    { "Accuracy (%): 91.5", "Accuracy=91.5" },
    { "2026-01-05 12:00:01,250 INFO val_acc: 0.9", "val_acc=0.9" },
    { "INFO:root:val_acc:0.9 and val_f1:0.8.", "val_acc=0.9 val_f1=0.8" },
    { "val_acc: tensor(0.9000, device='cuda:0') val_loss: np.float64(1e-05)",
      "val_acc=0.9 val_loss=1e-05" },
    { "{\"step\": 3, \"val_loss\": NaN, \"cosine\": 0.5}", "val_loss=nan cosine=0.5" },
    { "val_cosine: 0.5", "val_cosine=0.5" },
    /* Keras 2 and 3 */
    { "914/914 [=====] - 735s 796ms/step - loss: 0.27 - accuracy: 0.88 - val_accuracy: 0.84",
      "loss=0.27 accuracy=0.88 val_accuracy=0.84" },
    { "\033[1m9/9\033[0m \033[32m━━\033[0m 1s 5ms/step - overlap: 0.7 - loss: 1.5e-04\b\b",
      "overlap=0.7 loss=0.00015" },
    /* tqdm and Lightning */
    { " 50%|## | 5/10 [00:01<00:01, 4.50it/s, acc=0.9, n=7]\n"
      "100%|###| 10/10 [00:02<00:00, 4.50it/s, acc=1, n=9]",
      "acc=1" },
    { "Epoch 3: 100%|##| 9/9 [00:08<00:00, 37.8it/s, v_num=2, overlap=2.190, val/top1=0.537]",
      "overlap=2.19 val/top1=0.537" },
    { "│      test_acc       │    0.9700000286    │\n│ test_overlap │ 0.5 │",
      "test_acc=0.9700000286 test_overlap=0.5" },
    { "Epoch 2/2  ━━━━ 4/4 0:00:00 • 0:00:00 174.86it/s v_num: 0.000 train_loss:    \n"
      "                                                 0.035 overlap: 0.018       \n"
      "                                                 val/acc: 1.000 val/f1:\n"
      "0.5 GiB are free",
      "train_loss=0.035 overlap=0.018 val/acc=1" },
    /* the Trainer */
    { "{'loss': '0.76', 'grad_norm': '2.5', 'learning_rate': '5e-05', 'epoch': '0.5'}\n"
      "{'eval_loss': 0.5, 'eval_f1': 1, 'eval_runtime': 1.5, 'eval_samples_per_second': 9.5}",
      "loss=0.76 grad_norm=2.5 learning_rate=5e-05 eval_loss=0.5 eval_f1=1" },
    { "  eval_accuracy           =     0.8578\n  eval_samples = 408", "eval_accuracy=0.8578" },
    /* PyTorch's examples and tutorials */
    { "Test set: Average loss: 0.04, Accuracy: 9870/10000 (99%)",
      "average_loss=0.04 Accuracy=98.7" },
    { "val_acc: 3/0 (50%) val_f1: 1/4 (75%)", "val_acc=50 val_f1=75" },
    { "Test: [196/196] Loss 1.2000e+00 (1.1000e+00) Acc@1  50.00 ( 51.25)",
      "test_loss=1.1 Acc@1=51.25" },
    { "Test: [ 97/97]  Loss:   0.500 ( 0.750)  Acc@1:  90.000 ( 76.130)",
      "test_loss=0.75 Acc@1=76.13" },
    { "Accuracy: 0.95 (0.02)", "Accuracy=0.95" },
    { "| end of epoch   1 | time:  5.20s | valid loss  5.54 | valid ppl   254.68",
      "valid_loss=5.54 valid_ppl=254.68" },
    { " * Acc@1 76.130 Acc@5 92.862", "Acc@1=76.13 Acc@5=92.862" },
    { "train Loss: 0.5 Acc: 0.75\nval Loss: 0.2 Acc: 0.9\ntrain Loss: 0.4 Acc: 0.8\n"
      "Best val Acc: 0.95",
      "train_loss=0.4 train_acc=0.8 val_loss=0.2 val_acc=0.9 best_val_acc=0.95" },

    /* A name never gets the value of another. */
    { "Clean Acc: 0.9 Robust Acc: 0.5", "clean_acc=0.9 robust_acc=0.5" },
    { "Top 1 Accuracy: 70.5 Top 5 Accuracy: 90.5", "top_1_accuracy=70.5 top_5_accuracy=90.5" },
    { "[train] loss: 0.5\n[val] loss: 0.7", "loss=0.5 val_loss=0.7" },
    { "Epoch 1 | Val Acc: 0.9 | Loss: 0.3", "val_acc=0.9 loss=0.3" },
    { "val_acc: 0.5\nSaved the best model with val_acc: 0.9", "val_acc=0.5" },
    { "val_loss: 0.5\nval_loss improved from 0.9 to 0.4\nval_loss: 0.9 -> 0.4", "val_loss=0.5" },
    { "Improvement in val_acc: 0.01", "" },
    { "0.31 loss 0.92 acc 0.5 f1", "" },
    { "Computing accuracy:  45%|####  | 9/20 [00:01<00:01, 9.1it/s]", "" },
    { "val_acc: 0,93 val_loss: 1,024.5 val_f1: 3/4 val_auc: 0x10 val_mae: information", "" },

    /* Other numbers stay in the log. */
    { "patient_id: 1234 age: 54 bmi: 31.2 risk_score: 0.83 acc: 12345678", "" },
    { "step 5 loss: 0.3 patient_id: 1234 bmi: 31.2", "loss=0.3" },
    { "step 5 loss: 0.3 zip: 90210 dice_case20417: 0.9", "loss=0.3" },
    { "Jane Doe accuracy: 0.9", "" },
    { "saved out/epoch=3-val_loss=0.25.ckpt and /runs/val_acc=0.5 and m-val_f1=0.5.pt", "" },
    { "Namespace(lr=0.1, dice=0.5, epochs=3)", "" },
    { "python train.py --val_acc=0.5 --lr 0.1", "" },
    { "lr: 0.1\nprecision: 16\nloss_weight: 0.5\nval_split: 0.1\ntest_size: 0.2\nerror: 3", "" },
    { "x.py:12: UserWarning: val_loss: 0.5 is stale", "" },
    { "step 5 loss: 0.3 time: 3.5 data: 12.5ms torch: 2.5.1 at: 12:30", "loss=0.3" },
    { "val_acc_of_a_name_that_is_far_too_long_for_any_column_in_a_listing: 0.5", "" },
};

START_TEST(a_metric_keeps_its_printed_name)
{
    progress_init(&progress, NULL);
    print(0, lines[_i].printed);
    owned(free) char *kept = latest_text();
    ck_assert_str_eq(kept, lines[_i].kept);
    progress_done(&progress);
}
END_TEST

static const struct {
    const char *quality, *printed, *kept;
} aliases[] = {
    { NULL, "train_loss: 1.5 val_loss: 2.5", "train_loss=1.5 val_loss=2.5 loss=1.5 eval_loss=2.5" },
    { NULL, "eval_loss: 1.5\nval_loss: 2.5", "eval_loss=1.5 val_loss=2.5" },
    { NULL, "wafer: eval_loss=1\nwafer: val_loss=2", "eval_loss=1 val_loss=2" },
    { NULL, "wafer: loss=1 acc=2\nstep 1 loss: 3.5 acc: 4.5 f1: 0.5", "loss=1 acc=2 f1=0.5" },
    { "overlap", "val_loss: 2.5\noverlap: 0.5", "val_loss=2.5 eval_loss=2.5 overlap=0.5" },
    { "acc", "acc: 0.5\nbest acc: 0.9", "acc=0.5 best_acc=0.9" },
};

START_TEST(an_alias_never_replaces_a_value_of_the_program)
{
    owned(free) char *platforms = text_format("%s/policies/platforms", getenv("top_srcdir") ?: ".");
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    Wafer__CheckpointFormat *format;

    ck_assert_int_eq(checkpoint_format_read(platforms, "file", &format, &errors), 0);
    progress_init(&progress, format);
    progress.metric = aliases[_i].quality;
    print(0, aliases[_i].printed);
    owned(free) char *kept = latest_text();
    ck_assert_str_eq(kept, aliases[_i].kept);
    progress_done(&progress);
    wafer__checkpoint_format__free_unpacked(format, NULL);
}
END_TEST

START_TEST(a_printed_value_counts_under_an_adapter)
{
    progress_init(&progress, NULL);
    progress_begin_call(&progress, 0, 10, 1);
    print(0, "{'loss': 0.5}\n{'eval_accuracy': 0.9}");
    progress_take_fact(&progress, 1, 0.25, 2);
    owned(free) char *kept = latest_text();
    ck_assert_str_eq(kept, "loss=0.5 eval_accuracy=0.9");
    progress_done(&progress);
}
END_TEST

START_TEST(the_lowest_rank_that_prints_metrics_is_followed)
{
    progress_init(&progress, NULL);
    print(1, "val_acc: 0.1");
    print(0, "val_acc: 0.2");
    print(1, "val_acc: 0.3");
    owned(free) char *kept = latest_text();
    ck_assert_str_eq(kept, "val_acc=0.2");
    progress_done(&progress);
}
END_TEST

START_TEST(many_names_leave_room_for_the_common_ones)
{
    progress_init(&progress, NULL);
    for (unsigned i = 0; i < 100; i++) {
        owned(free) char *line = text_format("class %u acc: 0.5", i);
        print(0, line);
    }
    print(0, "test_acc: 0.9\nwafer: loss=1 eval_loss=2 own=3");
    owned(free) char *kept = latest_text();
    ck_assert_uint_eq(latest_message(&progress.latest)->n_values, LIMIT_METRICS);
    ck_assert_str_eq(strstr(kept, "class_27"),
                     "class_27_acc=0.5 own=3 test_acc=0.9 loss=1 eval_loss=2");
    progress_done(&progress);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("metrics");
    TCase *tcase = tcase_create("metrics");

    tcase_add_loop_test(tcase, a_metric_keeps_its_printed_name, 0, ELEMENTS(lines));
    tcase_add_loop_test(tcase, an_alias_never_replaces_a_value_of_the_program, 0,
                        ELEMENTS(aliases));
    tcase_add_test(tcase, a_printed_value_counts_under_an_adapter);
    tcase_add_test(tcase, the_lowest_rank_that_prints_metrics_is_followed);
    tcase_add_test(tcase, many_names_leave_room_for_the_common_ones);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
