// Templates in services, by Docker's names: what of the service, the task and its node may stand in its environment, hostname and mounts.
// Managers check them, the node fills them in.

import { SwarmError } from "../base/errors.ts";
import { type Template, compileTemplate } from "../base/template.ts";

/** What a template sees. */
export interface TemplateFacts {
  readonly Service: {
    readonly ID: string;
    readonly Name: string;
    readonly Labels: Readonly<Record<string, string>>;
  };
  readonly Node: {
    readonly ID: string;
    readonly Hostname: string;
    readonly Platform: { readonly OS: string; readonly Architecture: string };
  };
  readonly Task: {
    readonly ID: string;
    /** "web.1.<id>" */
    readonly Name: string;
    /** The number of the slot; where tasks belong to nodes, the node's id. */
    readonly Slot: string;
  };
}

const STEPS_MAX = 10_000;
const TEXT_BYTES_MAX = 65_536;
const FIELDS: readonly string[] = [
  ...["Service.ID", "Service.Name", "Service.Labels"],
  ...["Node.ID", "Node.Hostname", "Node.Platform.OS", "Node.Platform.Architecture"],
  ...["Task.ID", "Task.Name", "Task.Slot"],
];
/** Labels of services are looked into. */
const LABELS = "Service.Labels.";

/** Is there anything to fill in? */
export function isTemplate(text: string): boolean {
  return text.includes("{{");
}

/** Throws InvalidArgument for what is no template, or reads what is not there. */
export function checkTemplate(text: string): void {
  if (isTemplate(text)) checkFields(compileTemplate(text));
}

export function checkFields({ fields }: Template): void {
  for (const path of fields) {
    const name = path.join(".");
    // The dot alone, in a range.
    if (name === "" || FIELDS.includes(name) || name.startsWith(LABELS)) continue;
    throw new SwarmError(
      "InvalidArgument",
      `template parsing error: there is no .${name}; there are ${FIELDS.map((field) => `.${field}`).join(", ")}`,
    );
  }
}

/** The text with everything filled in. Throws InvalidArgument when that cannot be, or becomes too long. */
export function fillIn(text: string, facts: TemplateFacts): string {
  if (!isTemplate(text)) return text;
  const filled = compileTemplate(text)(facts, STEPS_MAX);
  if (Buffer.byteLength(filled) > TEXT_BYTES_MAX)
    throw new SwarmError("InvalidArgument", `a template becomes longer than ${TEXT_BYTES_MAX} bytes`);
  return filled;
}
