// `tsswarm container diff`: the files that a container has changed.

import { plainLine } from "../../../proto/base/plain-text.ts";
import { type Context, print } from "../context.ts";
import { containerPath } from "../engine/query.ts";

export async function showChangedFiles(context: Context, ref: string): Promise<void> {
  const engine = await context.engine();
  const changes = await engine.call<{ Kind: number; Path: string }[] | null>(`GET ${containerPath(ref)}/changes`);
  for (const { Kind, Path } of changes ?? []) print(context, `${"CAD".charAt(Kind)} ${plainLine(Path)}`);
}
