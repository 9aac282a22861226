// Parses a CDI specification in YAML. It is a module of its own so that the daemon loads the parser only when needed.

import { type ScalarTag, parse } from "yaml";

/** Go reads `fileMode: 0666` as octal. The rest of YAML 1.1 would turn names such as "y" and "1:0" into other types. */
const OCTAL: ScalarTag = {
  tag: "tag:yaml.org,2002:int",
  default: true,
  test: /^0[0-7]+$/,
  resolve: (digits) => Number.parseInt(digits, 8),
};

export function parseYaml(text: string): unknown {
  return parse(text, { customTags: (tags) => [OCTAL, ...tags], merge: true, prettyErrors: false, logLevel: "error" });
}
