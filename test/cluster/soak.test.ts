// Starts and removes many containers on one node and checks that no host resource leaks.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";
import { daemonPid } from "../../deploy/lab/process.ts";
import { labUp } from "../../deploy/lab/up-down.ts";
import { defined } from "../../proto/base/assert.ts";
import { eventually } from "./support/timeouts.ts";
import { leftovers } from "./support/leftovers.ts";
import { openTestLab } from "./support/test-lab.ts";

// Loading the images warms the daemon up before it is measured.
const lab = await openTestLab({ name: "soak", workers: 0, up: labUp });
const AT_ONCE = 40;
const ROUNDS = 5;
/** The heap takes some rounds to stabilize, more on a slow host. A leak keeps growing. */
const STRETCHES_MAX = 5;
const GROWTH_MAX = 1.1;

interface Footprint {
  readonly threads: number;
  readonly descriptors: number;
  readonly memoryKib: number;
}

function footprint(): Footprint {
  const pid = defined(daemonPid(lab.lab, "m1"), "the daemon's pid");
  const status = readFileSync(`/proc/${pid}/status`, "utf8");
  const field = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, "m").exec(status)?.[1]);
  return {
    threads: field("Threads"),
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    memoryKib: field("VmRSS"),
  };
}

async function round(): Promise<void> {
  const flags = ["--replicas", String(AT_ONCE), "--stop-grace-period", "2s"];
  await lab.create("many", ...flags, "tsswarm/demo:1");
  await lab.untilRunning("many", AT_ONCE);
  await lab.remove("many");
  await eventually(
    () => (leftovers(lab.lab).length === 0 ? true : undefined),
    () => leftovers(lab.lab).join("\n"),
  );
}

/** A leak shows after every round. Uncollected garbage does not show after all of the last three. */
function isAsBefore(before: Footprint, after: readonly Footprint[]): boolean {
  const last = defined(after.at(-1), "the last round");
  const memoryKib = Math.min(...after.slice(-3).map((each) => each.memoryKib));
  const isSame = last.threads <= before.threads && last.descriptors <= before.descriptors;
  return isSame && memoryKib <= before.memoryKib * GROWTH_MAX;
}

test(`starting and removing ${AT_ONCE * ROUNDS} containers leaks nothing`, async () => {
  await round();
  const seen = [footprint()];
  for (let stretch = 0; stretch < STRETCHES_MAX; stretch += 1) {
    const before = defined(seen.at(-1), "the round before");
    for (let count = 0; count < ROUNDS; count += 1) {
      await round();
      seen.push(footprint());
    }
    if (isAsBefore(before, seen.slice(-ROUNDS))) return;
  }
  assert.fail(`it grows on and on: ${JSON.stringify(seen)}`);
});
