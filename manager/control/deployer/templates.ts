// The templates that a deployer may use. The leader and the nodes render them for every task, on their event loops, and
// a short loop or pipeline can take seconds.

import type { ContainerSpec } from "../../../proto/gen/specs.ts";
import { fileReferences, versionId } from "../../../proto/model/secrets/files.ts";
import { logConfigOf } from "../../../proto/model/task/log-driver.ts";
import type { Review } from "./review.ts";
import type { ServiceScope } from "./rules.ts";

const ACTIONS_MAX = 200;
const FILES_MAX = 16;
const SHOWN_MAX = 60;

/** A field, a number, or a string without braces, so that no action can hide in it. */
const OPERAND = String.raw`(?:[.\d][\w.]*|"[^"\\{}]*")`;
const CALL = String.raw`(?:eq|ne|not|and|or|index|lower|upper|secret|config|env)(?: +${OPERAND}){1,4}`;
const SIMPLE_ACTION = new RegExp(
  String.raw`\{\{-? *(?:else|end|"\{\{"|(?:(?:else +)?if +)?(?:${OPERAND}|${CALL})) *-?\}\}`,
  "g",
);

/** `quotes` is false for a secret, because denials are logged. */
export function checkActions(
  text: string,
  review: Review,
  { quotes = true }: { readonly quotes?: boolean } = {},
): void {
  const rest = text.replace(SIMPLE_ACTION, " ");
  const at = rest.indexOf("{{");
  if (at < 0) return;
  const [action = ""] = rest.slice(at, at + SHOWN_MAX).split(/(?<=\}\})/);
  review.adminOnly(quotes ? `the template action ${action}` : "a template with loops, variables or pipelines");
}

export function checkTemplates(container: ContainerSpec, { planned, review }: ServiceScope): void {
  const texts = [
    container.hostname,
    ...container.env,
    logConfigOf(container).options["tag"] ?? "",
    ...container.mounts.flatMap(({ source, target, volumeLabels }) => [source, target, ...Object.values(volumeLabels)]),
  ];
  for (const text of texts) checkActions(text, review);
  if (texts.join(" ").split("{{").length > ACTIONS_MAX + 1)
    review.adminOnly(`using more than ${ACTIONS_MAX} template actions`);
  // A reference can stay at its version, or move to the current one.
  const templated = fileReferences(container).filter((reference) => {
    const file = planned.secrets.get(reference.id) ?? planned.configs.get(reference.id);
    return [file?.spec, planned.fileVersions.get(versionId(reference))].some((each) => Boolean(each?.templateDriver));
  });
  if (templated.length > FILES_MAX) review.adminOnly(`using more than ${FILES_MAX} templated secrets and configs`);
}
