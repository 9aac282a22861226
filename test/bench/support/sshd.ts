// Debian's OpenSSH server on a lab node, with keys that last as long as the lab.

import { mkdir } from "node:fs/promises";
import { type Lab, labDir, labNodePaths } from "../../../deploy/lab/lab.ts";
import { startSshd } from "../../support/servers/sshd.ts";
import { run } from "./run.ts";

/** Calls `body` with the command line of a client that logs in as root. */
export async function withSshd<T>(
  { lab, node }: { readonly lab: Lab; readonly node: string },
  body: (ssh: string) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  const dir = `${labDir(lab.name)}/ssh`;
  await mkdir(dir, { mode: 0o700 });
  await run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", `${dir}/key`], { env: process.env }, signal);
  const options = [`HostKey=${dir}/key`, `AuthorizedKeysFile=${dir}/key.pub`];
  const stop = await startSshd({ dir, options, namespace: labNodePaths(lab.name, node).netns });
  try {
    const trust = "-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null";
    return await body(`ssh -F /dev/null -i ${dir}/key -l root -o BatchMode=yes ${trust}`);
  } finally {
    await stop();
  }
}
