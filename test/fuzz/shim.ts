// Builds the shim's parsers with libFuzzer, ASan and UBSan, and runs a target of shim-targets.c.

import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { FRAME, encodeFrame, encodeSize } from "../../native/container/frames.ts";
import { PlanWriter } from "../../native/container/plan-records.ts";
import { ROOT } from "../support/source-tree.ts";
import { cachePath } from "../support/setup-cache.ts";
import type { Budget, Outcome } from "./mutate.ts";

/** The corpus stays here, so that each run continues from the coverage of earlier ones. */
const DIR = cachePath("fuzz");
const PROGRAM = join(DIR, "shim-targets");
/** shim-targets.c replaces these, so that no input reads a file, or starts or signals a process. */
const REPLACED = ["proc_kill", "proc_spawn_exec", "proc_close", "read_file"];

function samplePlan(): Buffer {
  const plan = new PlanWriter();
  plan.add("TTY", 24, 80);
  plan.add("STDIN");
  plan.add("ARG", "sh");
  return plan.finish();
}

const session = (...frames: Buffer[]): Buffer => Buffer.concat([Buffer.from([0xff]), ...frames]);
const INPUT = [
  encodeFrame(FRAME.STDIN, Buffer.from("text")),
  encodeFrame(FRAME.RESIZE, encodeSize({ rows: 1, columns: 2 })),
];

const SAMPLES: Readonly<Record<string, readonly (Buffer | string)[]>> = {
  plan: [samplePlan()],
  frames: [
    session(encodeFrame(FRAME.EXEC, samplePlan()), ...INPUT),
    session(encodeFrame(FRAME.STATE), encodeFrame(FRAME.ATTACH, Buffer.alloc(4)), ...INPUT),
  ],
  passwd: ["app\0root:x:0:0::/root:/bin/sh\napp:x:7:8::/home:\nstaff:x:50:root,app\n", "1:staff\0staff:x:50:\n"],
  "log-line": ['text <"\\\r é \u2028 😀'],
};

export const SHIM_TARGETS: readonly string[] = Object.keys(SAMPLES);

let isBuilt = false;

export function fuzzShim(name: string, { seconds, seed }: Budget): Outcome {
  const corpus = join(DIR, name);
  mkdirSync(corpus, { recursive: true });
  if (!isBuilt) build();
  isBuilt = true;
  for (const [at, sample] of (SAMPLES[name] ?? []).entries()) writeFileSync(join(corpus, `sample-${at}`), sample);
  const limits = [`-max_total_time=${seconds}`, "-timeout=5", `-seed=${seed}`];
  const output = ["-verbosity=0", "-print_final_stats=1", `-artifact_prefix=${corpus}-`];
  const env = { ...process.env, FUZZ_TARGET: name };
  const { error, status, stderr } = spawnSync(PROGRAM, [...limits, ...output, corpus], { env, encoding: "utf8" });
  if (error !== undefined) throw error;
  const runs = Number(/number_of_executed_units: (\d+)/.exec(stderr)?.[1] ?? 0);
  return status === 0 ? { runs } : { runs, failure: stderr };
}

function build(): void {
  const sources = globSync("native/{common,shim}/*.c", { cwd: ROOT, exclude: ["native/shim/main.c"] });
  const flags = ["-std=c11", "-g", "-O1", "-fsanitize=fuzzer,address,undefined", "-fno-sanitize-recover=all"];
  const replaced = REPLACED.map((name) => `-Wl,--wrap=${name}`);
  execFileSync("clang", [...flags, ...replaced, "-o", PROGRAM, "test/fuzz/shim-targets.c", ...sources], { cwd: ROOT });
}
