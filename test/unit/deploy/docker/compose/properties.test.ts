// Seeded property tests of the Compose reader: user text is preserved, printed output round-trips, and every input
// yields either a stack or an error with a location.

import assert from "node:assert/strict";
import { test } from "node:test";
import { fc } from "../../../../support/fast-check.ts";
import { printProject } from "../../../../../deploy/docker/compose/print.ts";
import { SERVICE_KEYS } from "../../../../../deploy/docker/compose/schema/service.ts";
import { printNs } from "../../../../../deploy/docker/compose/text/duration.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { durationNs } from "../../../../../proto/base/units.ts";
import { splitWords } from "../../../../../proto/parse/words.ts";
import { projectOf, shop, specOf, web } from "./support/project.ts";
import { PLACE } from "./support/suite.ts";

const RUNS = { numRuns: 400 };
const PIECES = [
  ...`$ { } [ ] : - ? + # ' " \\ , & * ! | > = / . _ ~ 0 1 8 e x X o b é 😀 yes null << 2020-01-02`.split(" "),
  " ",
  "\n",
  "\t",
];
const tricky = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 6 });

function endsWell(text: string): void {
  try {
    printProject(projectOf(text));
    shop(text);
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    assert.match(error.message, PLACE);
  }
}

test("a variable's value reaches the container unchanged, also through stack config", async () => {
  const property = fc.property(tricky, (value) => {
    const printed = printProject(projectOf(`name: a\n${web("environment: {A: $V}")}`, { env: { V: value } }));
    assert.deepEqual(specOf(printed).task.container.env, [`A=${value}`]);
  });
  await fc.assert(property, { ...RUNS, examples: [["0X1F"], ["0o17"], ["1_0e1"], ["-0o7"], [" \n"]] });
});

test("quoted words are split into those words", async () => {
  const property = fc.property(fc.array(tricky), fc.constantFrom("stack", "compose"), (words, dialect) => {
    assert.deepEqual(splitWords(words.map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(" "), dialect), words);
  });
  await fc.assert(property, RUNS);
});

test("a printed duration is the same duration", async () => {
  await fc.assert(
    fc.property(fc.nat({ max: 1e14 }), (ns) => durationNs(printNs(ns), "compose") === ns),
    RUNS,
  );
});

test("any value under any key of a service gives a stack or an error with a location", async () => {
  const value = fc.oneof(tricky, fc.array(tricky), fc.dictionary(tricky, tricky), fc.jsonValue({ maxDepth: 2 }));
  const property = fc.property(fc.constantFrom(...SERVICE_KEYS), value, (key, each) =>
    endsWell(web(`${key}: ${JSON.stringify(each)}`)),
  );
  await fc.assert(property, RUNS);
});

test("any typo in a file gives a stack or an error with a location", async () => {
  const file = web(
    'command: sh -c "a ${B:-c}"',
    "ports: ['80-81:80-81/udp']",
    "volumes:",
    "  - ./a:/b:ro",
    "labels: &l {a: b}",
    "deploy: {labels: {<<: *l}, restart_policy: {delay: 5s}}",
  );
  const property = fc.property(fc.nat(file.length), fc.nat(3), tricky, (at, lost, typed) =>
    endsWell(file.slice(0, at) + typed + file.slice(at + lost)),
  );
  await fc.assert(property, RUNS);
});
