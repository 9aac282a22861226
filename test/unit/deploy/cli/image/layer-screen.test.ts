// Tests layer progress on wide, narrow, short and resized terminals, and in a file.

import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import type { Context } from "../../../../../deploy/cli/context.ts";
import { LayerScreen } from "../../../../../deploy/cli/image/layer-screen.ts";
import { ImageProgress } from "../../../../../proto/gen/local.ts";
import { Terminal } from "../../../../support/cli/terminal.ts";
import { bufferedText } from "../../../../support/buffered-text.ts";

let now = 0;
const screenOn = (stdout: object): LayerScreen =>
  new LayerScreen({ stdout, now: () => (now += 1_000) } as unknown as Context);
const line = (status: string): ImageProgress => ImageProgress.create({ status });
const step = (layer: string, status: string, doneBytes = 0, totalBytes = 0): ImageProgress =>
  ImageProgress.create({ layer, status, doneBytes, totalBytes });

test("shows one line per layer, redrawn in place", () => {
  const terminal = new Terminal({ columns: 120, rows: 10 });
  const screen = screenOn(terminal);
  const steps = [line("1: Pulling from web"), step("a", "Pulling fs layer"), step("b", "Pulling fs layer")];
  [...steps, step("a", "Downloading", 19_968, 1_984_181), step("b", "Already exists")].forEach((each) =>
    screen.show(each),
  );
  const bar = `[>${" ".repeat(50)}]`;
  const begin = ["1: Pulling from web"];
  assert.deepEqual(terminal.text, [...begin, `a: Downloading ${bar}  19.97kB/1.984MB`, "b: Already exists", ""]);
  [step("a", "Downloading", 992_091, 1_984_181), step("a", "Pull complete"), line("Digest: sha256:1")].forEach((each) =>
    screen.show(each),
  );
  assert.deepEqual(terminal.text, [...begin, "a: Pull complete", "b: Already exists", "Digest: sha256:1", ""]);
});

test("a narrow terminal shows only numbers, and truncates what does not fit", () => {
  const terminal = new Terminal({ columns: 30, rows: 10 });
  const screen = screenOn(terminal);
  for (let done = 0; done < 5; done += 1) {
    screen.show(step("0123456789ab", "Downloading", done * 1e6, 5e6));
    screen.show(step("ba9876543210", "Mounted from somebody/else"));
  }
  assert.deepEqual(terminal.text, ["0123456789ab: Downloading", "ba9876543210: Mounted from so", ""]);
});

test("with more layers than rows, shows the active ones, and all of them at the end", () => {
  const terminal = new Terminal({ columns: 80, rows: 4 });
  const screen = screenOn(terminal);
  screen.show(line("first"));
  for (const layer of "abcdef") screen.show(step(layer, "Waiting"));
  for (const layer of "abcd") screen.show(step(layer, "Pull complete"));
  screen.show(step("f", "Downloading", 1, 2));
  assert.deepEqual(terminal.text, ["first", "d: Pull complete", "e: Waiting", "f: Downloading       1B/2B", ""]);
  screen.end();
  const done = ["a", "b", "c", "d"].map((layer) => `${layer}: Pull complete`);
  assert.deepEqual(terminal.text, ["first", ...done, "e: Waiting", "f: Downloading       1B/2B", ""]);
});

test("a terminal that becomes narrower loses no line above the layers", () => {
  const terminal = new Terminal({ columns: 60, rows: 10 });
  const screen = screenOn(terminal);
  screen.show(line("before"));
  screen.show(step("a", "Mounted from somebody/else/with/a/long/name"));
  terminal.resize({ columns: 20, rows: 10 });
  screen.show(step("b", "Waiting"));
  screen.show(step("b", "Pushed"));
  assert.equal(terminal.text[0], "before");
  assert.deepEqual(terminal.text.slice(-3), ["a: Mounted from som", "b: Pushed", ""]);
});

test("a file gets each new status once, without progress numbers", () => {
  const file = new PassThrough();
  const screen = screenOn(file);
  const steps = [
    step("a", "Preparing"),
    step("a", "Pushing", 1, 9),
    step("a", "Pushing", 5, 9),
    step("a", "Pushed"),
    step("a", "Pushed"),
  ];
  [...steps, line("1: digest: \x1b[2J")].forEach((each) => screen.show(each));
  assert.equal(bufferedText(file), "a: Preparing\na: Pushed\n1: digest: \\x1b[2J\n");
});
