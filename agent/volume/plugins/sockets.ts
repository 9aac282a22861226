// Finds plugins as Docker does: NAME.sock, NAME/NAME.sock, or a NAME.spec or NAME/NAME.spec that has a unix:// URL.

import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { readStart } from "../../../proto/base/small-file.ts";
import { PLUGINS_MAX, isPluginName } from "../../../proto/model/volume/drivers.ts";

const SPEC_BYTES_MAX = 1_024;

/** Returns the sockets by plugin name. The first directory that has a name wins. */
export async function findSockets(dirs: readonly string[]): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const dir of dirs) {
    // Most nodes have none of the directories.
    const entries = await readdir(dir).catch(() => []);
    const names = new Set(entries.map((entry) => entry.replace(/\.(sock|spec)$/, "")).filter(isPluginName));
    for (const name of [...names].sort()) {
      const socket = found.has(name) || found.size >= PLUGINS_MAX ? undefined : await socketOf({ dir, name });
      if (socket !== undefined) found.set(name, socket);
    }
  }
  return found;
}

async function socketOf({ dir, name }: { readonly dir: string; readonly name: string }): Promise<string | undefined> {
  const stems = [join(dir, name), join(dir, name, name)];
  for (const stem of stems) if ((await stat(`${stem}.sock`).catch(absent))?.isSocket() === true) return `${stem}.sock`;
  for (const stem of stems) {
    if ((await stat(`${stem}.spec`).catch(absent))?.isFile() !== true) continue;
    const url = (await readStart(`${stem}.spec`, SPEC_BYTES_MAX).catch(absent))?.toString().trim();
    const socket = /^unix:\/\/(\/[^\0\n]+)$/.exec(url ?? "")?.[1];
    if (socket !== undefined) return socket;
  }
  return undefined;
}

/** A file that cannot be read is not a plugin. */
function absent(): undefined {
  return undefined;
}
