// Plans every file of the suite that Compose accepts with `up`. Each either succeeds or fails for a documented reason.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { resolve } from "node:path";
import { planUp } from "./support/plan-up.ts";
import { PLACE, casesOf, testEachCase } from "./support/suite.ts";

const REFERENCE = readFileSync(new URL("../../../../../docs/reference/compose.md", import.meta.url), "utf8");

/** By `docker compose config` 5.5.1. */
const REJECTED_BY_COMPOSE = [
  22, 24, 26, 28, 35, 40, 41, 53, 60, 61, 67, 69, 71, 72, 85, 86, 104, 108, 116, 128, 136, 139, 140, 141, 142, 143, 146,
  147, 148, 170, 173, 178, 196, 197, 199, 200, 205, 209, 214, 215, 218, 219, 224, 225, 229, 233, 246, 256, 257, 258,
  259, 260, 273, 277, 282, 283, 284, 300, 319, 601, 602, 621, 629, 638, 648, 649, 650, 653, 655, 656, 660, 665, 673,
  676, 677, 680, 686, 692, 693, 696, 697, 701, 705, 707, 710, 712, 718, 719, 720, 721, 724, 726, 729, 731, 732, 737,
  738, 739, 741, 746, 764, 775, 776, 783, 786, 788, 789, 791, 792,
];

const REFUSED: readonly (readonly [reason: string, RegExp, readonly number[]])[] = [
  // The suite has its files without their Git checkout.
  ["Missing consent", /add --allow fs\.read=/, [50, 238, 239]],
  ["Missing consent", /is privileged: if that is intended, add --allow network\.host$/, [779]],
  ["Missing input", /cannot build, because \S+ does not exist/, [52, 56, 261, 262, 263, 264, 728, 779]],
  ["Missing input", /(secret|config) \w+: open .* no such file/, [709, 752, 814]],
  ["Missing input", /cannot send .* not a directory/, [183, 184]],
  ["Invalid value", /invalid reference format|have a conflicting target/, [64, 106, 232, 234, 298]],
  ["Invalid value", /not an absolute Linux path|invalid characters for a local volume name/, [36, 236, 675]],
  ["Invalid value", /is published twice/, [745, 774]],
  ["Invalid value", /it must be "IP NAME|assigns addresses from/, [92, 704]],
  [
    "Invalid value",
    /invalid env file|at least 4MiB|unknown capability|sysctl "b"|invalid constraint/,
    [636, 695, 722, 760],
  ],
  ["Volume driver", /managed plugins|reports volume driver pxd|invalid type "cluster"/, [79, 83, 119, 297, 769]],
  ["Limit", /config name "\S+" is not valid: only 64 /, [296]],
];

testEachCase(
  "up --plan",
  [...casesOf("public"), ...casesOf("own")].filter(({ number }) => !REJECTED_BY_COMPOSE.includes(number)),
  async ({ number, request: { cwd, env, paths } }) => {
    const { code, err, out } = await planUp(
      paths.map((path) => resolve(cwd, path)),
      { PWD: cwd, ...env },
    );
    const refusals = REFUSED.filter(([, , numbers]) => numbers.includes(number));
    assert.equal(code, refusals.length === 0 ? 0 : 1, err);
    if (refusals.length === 0) {
      assert.match(out, /\d+ to create, 0 to update/);
      return;
    }
    const lines = err
      .replace(/^.*nothing was changed:\n/s, "")
      .trim()
      .split("\n");
    for (const [reason, message] of refusals) {
      assert.ok(REFERENCE.includes(`| ${reason} |`));
      assert.ok(
        lines.some((line) => message.test(line)),
        err,
      );
    }
    for (const line of lines) {
      assert.match(line, PLACE);
      assert.ok(
        refusals.some(([, message]) => message.test(line)),
        line,
      );
    }
  },
);
