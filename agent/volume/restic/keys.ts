// Opens or creates a repository with the operator's passphrase, and manages the key that the nodes use.

import { readdir } from "node:fs/promises";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import { newId } from "../../../proto/model/ids.ts";
import { withPassphrase, wrongPassphrase } from "../../../proto/model/volume/repository.ts";
import { hasCause, repositoryError } from "./failure.ts";
import { checkRepository, isDirectory } from "./program.ts";
import { type Remote, SHORT, parseOutput } from "./restic.ts";

/** restic tries no more keys than this, so another one could lock out the passphrase. */
const KEYS_MAX = 20;
const KEY_BYTES = 32;
const READ_DIRECTORY_MS = 20_000;
const KEY_COMMAND = { access: "write", limits: SHORT, lockWaitMs: 10_000 } as const;

interface Key {
  readonly id: string;
  readonly current: boolean;
}

/** Returns the repository's ID. Throws if it is not the expected one. */
export async function identify({ repository, restic }: Remote, signal: AbortSignal): Promise<string> {
  const { id } = (await restic.query(repository, ["cat", "config"], signal)) as { readonly id: string };
  if (repository.repositoryId === "" || repository.repositoryId === id) return id;
  const text = "it is not the repository that the destination was added with; check the URL, or add a new destination";
  throw repositoryError(repository, { code: "FailedPrecondition", text });
}

export async function connect(remote: Remote, passphrase: string, signal: AbortSignal): Promise<BackupRepository> {
  const { repository, restic } = remote;
  const { random } = restic.options;
  const operator = { restic, repository: withPassphrase(repository, passphrase) };
  const repositoryId = await identify(operator, signal).catch(async (error: unknown) => {
    if (!hasCause(error, "no repository") || repository.repositoryId !== "") wrongPassphrase(repository)(error);
    await checkVacant(operator, signal);
    await restic.run(operator.repository, { args: ["init"], access: "write", limits: SHORT }, signal);
    return identify(operator, signal);
  });
  const known = { ...repository, repositoryId, series: repository.series || newId(random) };
  if (repository.readOnly === true || (await keyId(remote, signal)) !== undefined) return known;
  if ((await keys(operator, signal)).length >= KEYS_MAX) {
    const text = `it has ${KEYS_MAX} keys, the most that restic tries; remove unused ones with 'restic key remove'`;
    throw repositoryError(repository, { code: "ResourceExhausted", text });
  }
  const password = Buffer.from(random.bytes(KEY_BYTES)).toString("hex");
  const args = ["key", "add", "--user=nodes", "--host=tsswarm"];
  await restic.run(operator.repository, { ...KEY_COMMAND, args, input: `${password}\n` }, signal);
  return { ...known, password };
}

export async function removeKey(remote: Remote, passphrase: string, signal: AbortSignal): Promise<void> {
  const id = await keyId(remote, signal);
  if (id === undefined) return;
  const repository = withPassphrase(remote.repository, passphrase);
  await remote.restic
    .run(repository, { ...KEY_COMMAND, args: ["key", "remove", id] }, signal)
    .catch(wrongPassphrase(repository));
}

/** Returns undefined if `repository.password` opens no key. */
async function keyId(remote: Remote, signal: AbortSignal): Promise<string | undefined> {
  if (remote.repository.password === "") return undefined;
  try {
    return (await keys(remote, signal)).find(({ current }) => current)?.id;
  } catch (error) {
    if (hasCause(error, "wrong password")) return undefined;
    throw error;
  }
}

async function keys({ repository, restic }: Remote, signal: AbortSignal): Promise<readonly Key[]> {
  // restic 0.14 takes a lock for this even with --no-lock.
  const { stdout } = await restic.run(repository, { ...KEY_COMMAND, args: ["key", "list", "--json"] }, signal);
  return parseOutput(repository, stdout) as readonly Key[];
}

/** Throws unless a repository may be created there. */
async function checkVacant({ repository, restic }: Remote, signal: AbortSignal): Promise<void> {
  checkRepository(repository);
  if (!isDirectory(repository)) {
    if (repository.region === "") return;
    // Given a region, restic does not notice a missing bucket, and would create it.
    const regionless = { restic, repository: { ...repository, region: "" } };
    await identify(regionless, signal).catch((error: unknown) => {
      if (hasCause(error, "no bucket")) throw error;
    });
    return;
  }
  const deadline = { clock: restic.options.clock, ms: READ_DIRECTORY_MS, what: "reading it", parent: signal };
  const names = await withDeadline(deadline, (until) => abortable(readdir(repository.url), until)).catch(
    (error: unknown) => Promise.reject(repositoryError(repository, { code: "Unavailable", text: errorText(error) })),
  );
  if (names.some((name) => name !== "lost+found")) {
    const text = "the directory has files but no restic repository; choose an empty directory";
    throw repositoryError(repository, { code: "FailedPrecondition", text });
  }
}
