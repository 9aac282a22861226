// Runs commands in a project's directory, as a user who names no file does.

import assert from "node:assert/strict";
import { resolve } from "node:path";
import type { CommandOutcome } from "../../../../../support/cli/run-command.ts";
import type { BoundProject } from "./bound-project.ts";

/** Returns stderr and stdout. `directory` is relative to the project's. */
export async function runIn(project: BoundProject, words: readonly string[], directory = "."): Promise<string> {
  const { code, err, out } = await outcomeIn(project, words, directory);
  assert.equal(code, 0, err);
  return err + out;
}

export async function failsIn(project: BoundProject, words: readonly string[], message: RegExp): Promise<void> {
  const specs = () => project.cluster.fake.view.services.all().map(({ spec }) => spec);
  const before = specs();
  const { code, err } = await outcomeIn(project, words, ".");
  assert.match(err, message);
  assert.deepEqual([code, specs()], [1, before]);
}

async function outcomeIn(project: BoundProject, words: readonly string[], directory: string): Promise<CommandOutcome> {
  const before = process.cwd();
  process.chdir(resolve(project.dir, directory));
  try {
    return await project.run(words);
  } finally {
    process.chdir(before);
  }
}
