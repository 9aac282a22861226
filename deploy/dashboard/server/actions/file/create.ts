// Creates a secret or config.

import { FILE_KINDS } from "../../../../../proto/model/secrets/files.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import type { CreateFileAction } from "../../../api/files.ts";
import { text } from "../fields.ts";
import { withoutState } from "../target.ts";
import type { ActionHandler } from "../handler.ts";
import { contentOf } from "./content.ts";

export const CREATE_FILE: ActionHandler<CreateFileAction> = {
  writes: ["createFile"],
  parse: (fields) => ({ kind: "create-file", ...contentOf(fields), stack: text(fields["stack"], "stack name") }),
  read: withoutState,
  command: ({ name, noun, stack }) => ({
    words: [noun, "create", ...(stack === "" ? [] : [`--label=${STACK_LABEL}=${stack}`])],
    target: name,
    stdin: `${noun}.txt`,
  }),
  plan: (_context, { name, noun, stack }) => ({
    note: `No service changes. To use it, declare it with "external: true" in a stack file.`,
    changes: [`+ ${noun} ${name}`],
    summary: stack === "" ? "" : `It belongs to stack ${stack}, and is removed with it.`,
  }),
  run: async ({ client }, { data, name, noun, stack }) => {
    const spec = { name, labels: stack === "" ? {} : { [STACK_LABEL]: stack }, templateDriver: "" };
    const request = { kind: FILE_KINDS[noun], spec, data: Buffer.from(data, "base64") };
    await (await client.control()).createFile(request, { signal: client.signal });
    return { kind: "done" };
  },
};
