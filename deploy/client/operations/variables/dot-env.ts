// Parses a .env file for `env import`, as Compose does.

import { invalid } from "../../../../proto/base/errors.ts";
import { type VariableValues, isAboutCheckout } from "../../../../proto/model/service/stack-variables.ts";
import { Losses } from "../../../docker/compose/losses.ts";
import { Notes } from "../../../docker/compose/notes.ts";
import { DEFINITION } from "../../../docker/compose/project/skipped-variables.ts";
import { CHARACTERS_PER_VALUE, type Variables } from "../../../docker/compose/read-context.ts";
import { dotEnvEntries } from "../../../docker/compose/text/env-file.ts";

/** Far more than can be stored. It stops values that double with each line. */
const CHARACTERS_MAX = 4 * 1_048_576;

/** Values may refer to earlier lines, or else to `shell`. It leaves out COMPOSE_FILE and the like. */
export function parseDotEnv(
  source: { readonly file: string; readonly text: string },
  shell: Variables = {},
): VariableValues {
  let characters = 0;
  const spend = (_: unknown, values: number): void => {
    characters += values * CHARACTERS_PER_VALUE;
    if (characters > CHARACTERS_MAX) throw invalid(`the values in ${source.file} are too large`);
  };
  const defined = new Set(source.text.matchAll(DEFINITION).map(([, name]) => name));
  const env = Object.fromEntries(Object.entries(shell).filter(([name]) => !defined.has(name)));
  const losses = new Losses();
  const entries = dotEnvEntries(source, { env, losses, spend, hints: new Notes() });
  if (losses.settings().length > 0) throw invalid(losses.lines().join("\n"));
  return Object.fromEntries([...entries].filter(([name]) => !isAboutCheckout(name)));
}
