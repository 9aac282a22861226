// Stored variables replace only the project's .env. Another env file that belongs to one checkout, such as
// backend/.env, would still bring a laptop's values to the stack, so a deploy that changes those asks first.

import { dirname, posix, resolve } from "node:path";
import { StoredSource } from "../../../../proto/gen/stack-versions.ts";
import { runGit } from "../../git.ts";
import type { OperationClient } from "../../operation.ts";
import { type Asker, ask } from "../stack/ask.ts";
import type { StackSource } from "../stack/load.ts";
import type { PreparedStack } from "../stack/prepare.ts";
import { sourceOf } from "./recorded.ts";

export async function confirmLocalEnvFiles(
  client: OperationClient,
  request: Asker & StackSource & { readonly name: string },
  prepared: PreparedStack,
): Promise<void> {
  const { files: [main] = [], name } = request;
  const { files = [], stored } = sourceOf(prepared)?.rendering ?? {};
  if (main === undefined || stored === undefined || files.length === 0) return;
  const control = await client.control();
  const { source } = await control.getStackVersions({ stack: name, number: 0 }, { signal: client.signal });
  const deployed = StoredSource.decode(source).rendering?.files ?? [];
  const changed = files
    .filter((file) => !deployed.some((each) => each.name === file.name && Buffer.compare(each.data, file.data) === 0))
    .map((file) => file.name);
  if (changed.length === 0) return;
  const directory = request.localProject?.directory ?? dirname(resolve(main));
  const input = changed.join("\0");
  const result = await runGit(["check-ignore", "--stdin", "-z"], { directory, input, signal: client.signal });
  // Without Git's answer, only the name tells such a file from a shared one.
  const local = changed.filter((path) =>
    result.kind === "answered" ? result.stdout.split("\0").includes(path) : posix.basename(path).startsWith(".env"),
  );
  if (local.length === 0) return;
  const fix = "To use the stored variables instead, write env_file: .env";
  await ask(
    request,
    `Stack ${name} stores its variables, but would get this checkout's values from ${local.join(", ")}. ${fix}.`,
  );
}
