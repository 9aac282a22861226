// A test file for interrupt.test.ts. It opens a lab, prints the lab's name, and waits to be interrupted.

import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { openTestLab } from "./test-lab.ts";
import { BOUND_MS } from "./timeouts.ts";

const { lab } = await openTestLab({ name: "idle", workers: 0 });

test("waits for a signal", async () => {
  console.log(`lab ${lab.name} is up`);
  await setTimeout(10 * BOUND_MS);
});
