// `commit --change` and `import --change`: applies Dockerfile instructions to an image config, as a build would.

import type { ImageRunConfig } from "../image/image-config.ts";
import { instructionOf } from "./dockerfile/instruction.ts";
import { syntaxError, shortened } from "./dockerfile/errors.ts";
import { readSyntax } from "./dockerfile/syntax.ts";
import { type ConfigInstruction, configure, settingsOf } from "./plan/configure.ts";
import { Budget, createExpander } from "./plan/expander.ts";

const CHANGES_MAX = 500;
const CHANGING = /^(?:CMD|ENTRYPOINT|ENV|EXPOSE|HEALTHCHECK|LABEL|ONBUILD|STOPSIGNAL|USER|VOLUME|WORKDIR)$/;

/** A change may span several lines. Throws InvalidArgument. */
export function withChanges(config: ImageRunConfig, changes: readonly string[]): ImageRunConfig {
  const text = changes.join("\n");
  if (text.trim() === "") return config;
  const { escape, statements } = readSyntax(Buffer.from(text));
  if (statements.length > CHANGES_MAX) throw syntaxError(`too many changes: the limit is ${CHANGES_MAX}`);
  const budget = new Budget();
  return statements.reduce((settings, statement) => {
    if (!CHANGING.test(statement.keyword))
      throw syntaxError(`${shortened(statement.keyword)} is not a valid change command`);
    const words = createExpander({ escape, variables: settings.variables }, budget);
    return configure(settings, instructionOf(statement) as ConfigInstruction, words).settings;
  }, settingsOf(config)).config;
}
