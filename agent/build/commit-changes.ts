// `commit --change` and `import --change`: applies Dockerfile instructions to an image config, as a build would.

import type { ImageRunConfig } from "../image/image-config.ts";
import { instructionOf } from "./dockerfile/instruction.ts";
import { refusal, shortened } from "./dockerfile/refusal.ts";
import { readSyntax } from "./dockerfile/syntax.ts";
import { type Configuring, configure, settingsOf } from "./plan/configure.ts";
import { Budget, wordsOf } from "./plan/words.ts";

const CHANGES_MAX = 500;
const CHANGING = /^(?:CMD|ENTRYPOINT|ENV|EXPOSE|HEALTHCHECK|LABEL|ONBUILD|STOPSIGNAL|USER|VOLUME|WORKDIR)$/;

/** A change may span several lines. Throws InvalidArgument. */
export function withChanges(config: ImageRunConfig, changes: readonly string[]): ImageRunConfig {
  const text = changes.join("\n");
  if (text.trim() === "") return config;
  const { escape, statements } = readSyntax(Buffer.from(text));
  if (statements.length > CHANGES_MAX) throw refusal(`too many changes: the limit is ${CHANGES_MAX}`);
  const budget = new Budget();
  return statements.reduce((settings, statement) => {
    if (!CHANGING.test(statement.keyword))
      throw refusal(`${shortened(statement.keyword)} is not a valid change command`);
    const words = wordsOf({ escape, variables: settings.variables }, budget);
    return configure(settings, instructionOf(statement) as Configuring, words).settings;
  }, settingsOf(config)).config;
}
