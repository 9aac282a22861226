// Names the files in a directory's volume whose list has gaps, so that `tsswarm up` can find those that it may have sent.

import { exhausted } from "../../../proto/base/errors.ts";
import { FILES_ENTRIES_MAX } from "../../../proto/model/image/project-files.ts";
import type { Present, Survey } from "../../../proto/rpc/sent-files.ts";
import { atName, checkDepth, eachChild, statAt } from "./tree.ts";

const ENTRIES_MAX = 2 * FILES_ENTRIES_MAX;

export async function survey(root: string, question: Survey, signal: AbortSignal): Promise<Present> {
  const skipped = new Set(question.skipped);
  const present: Present[number][] = [];
  const visit = (dir: Buffer, above: string): Promise<void> => {
    checkDepth(above.split("/").length);
    return eachChild(dir, async (path, child) => {
      signal.throwIfAborted();
      const name = `${above}/${child}`;
      const stat = skipped.has(name) ? undefined : await statAt(path);
      if (stat === undefined || stat.isSocket() || stat.isBlockDevice() || stat.isCharacterDevice()) return;
      if (present.push([name, stat.isDirectory()]) > ENTRIES_MAX)
        throw exhausted(`the volume has more than ${ENTRIES_MAX} entries: name its largest directories with --keep`);
      if (stat.isDirectory()) await visit(path, name);
    });
  };
  await atName({ root, name: "/" }, (dir) => visit(dir, ""));
  return present;
}
