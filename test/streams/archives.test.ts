// Large archives stream in and out without losing a byte.

import { test } from "node:test";
import { DEMO, lab, sh } from "./support/stream-lab.ts";

test("cp copies 20,000 files in and out", async () => {
  await sh("m1", "mkdir in; head -c 2000000 large | split -a 5 -b 100 - in/");
  await sh("m1", "tsswarm cp in near:/in; tsswarm cp near:/in out; diff -r in out");
});

test("an image is piped from save to load, and fetched by another node", async () => {
  await sh("m1", `mkdir image; cp large image; printf 'FROM ${DEMO}\\nCOPY large /\\n' >image/Dockerfile`);
  await sh("m1", "tsswarm build -q -t large:1 image; tsswarm image save large:1 | tsswarm image load");
  await lab.create("large", "--constraint", "node.hostname==w1", "large:1", "sleep", "3600");
  await lab.untilRunning("large", 1);
  await sh("m2", "tsswarm exec large.1 cat /large | cmp - large");
});
