// Parses a CDI specification in YAML. It is a module of its own so that the daemon loads the parser only when needed.

import { parse } from "yaml";

export function parseYaml(text: string): unknown {
  return parse(text, { merge: true, prettyErrors: false, logLevel: "error" });
}
