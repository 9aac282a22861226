// Stores a project's file or directory in the cluster, unless the cluster already has it.

import type { FilesStored } from "./types.ts";
import { errorText, isSwarmError, rewrap, unavailable } from "../../../../proto/base/errors.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { shortList } from "../../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { ReplicateFilesRequest } from "../../../../proto/gen/control.ts";
import { ImageUploadHeader } from "../../../../proto/gen/local.ts";
import type { MountedImage } from "../../../../proto/gen/specs.ts";
import { FILES_ENTRY, PLANNED_DIGEST } from "../../../../proto/model/image/project-files.ts";
import { imageUpload } from "../../../../proto/rpc/image-upload.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { onManagerWithRoom } from "./other-manager.ts";
import type { PackedFiles } from "./pack-files.ts";

export interface StoreFilesRequest {
  readonly stack: string;
  /** Relative to the project: "./conf". */
  readonly path: string;
  readonly packed: PackedFiles;
  /** What the stack has for this path now. */
  readonly current?: MountedImage | undefined;
  /** Uploads nothing. The result is then good only for a plan. */
  readonly plan?: boolean | undefined;
}

const NAMES_MAX = 3;
/** A daemon accepts only a few uploads at a time, from all of its clients. */
const turns = new Semaphore(4);

/** Returns the fields of a mount. By then, a majority of the managers has new files on disk. */
export async function storeFiles(
  client: OperationClient,
  request: StoreFilesRequest,
  onProgress: OnProgress<FilesStored>,
): Promise<{ readonly source: string; readonly image: MountedImage }> {
  const { current, path, plan = false, packed, stack } = request;
  const send = async (via: OperationClient): Promise<string> => {
    const digest = await upload(via, request);
    if (await replicate(client, { stack, digest, dryRun: false })) return digest;
    throw unavailable("the manager that received it has not reported it to the leader: try again");
  };
  const store = async (): Promise<string> => {
    const isSame = current?.files?.content === packed.content;
    if (isSame && (await replicate(client, { stack, digest: current.digest, dryRun: true }))) return current.digest;
    reportLabeled(onProgress, warningsOf(request));
    if (plan) return PLANNED_DIGEST;
    const digest = await client
      .upload(() => send(client))
      .catch((error: unknown) => onManagerWithRoom(client, error, send));
    onProgress({ kind: "files-stored", path, bytes: packed.bytes });
    return digest;
  };
  const digest = await turns.run(store, client.signal).catch((error: unknown) => {
    throw isSwarmError(error) ? rewrap(error, `failed to store ${path}: ${errorText(error)}`) : error;
  });
  const files = {
    path,
    stack,
    content: packed.content,
    sizeBytes: packed.bytes,
    privateCopy: false,
  };
  return { source: path, image: { subpath: FILES_ENTRY, digest, local: undefined, files } };
}

async function upload(client: OperationClient, { packed, stack }: StoreFilesRequest): Promise<string> {
  const header = ImageUploadHeader.create({ files: { stack, archiveHash: packed.archiveHash } });
  const local = await client.local();
  const { signal } = client;
  for await (const { digest } of local.storeFiles(imageUpload(header, packed.archive()), { signal })) return digest;
  throw unavailable("the daemon ended the upload without a result");
}

/** Returns false if no running manager has the files. */
async function replicate(client: OperationClient, request: ReplicateFilesRequest): Promise<boolean> {
  const control = await client.control();
  const [result] = await Array.fromAsync(control.replicateFiles(request, { signal: client.signal }));
  return result?.found === true;
}

function warningsOf({ path, packed: { rootOnly, skipped } }: StoreFilesRequest): readonly WarningText[] {
  const warnings: WarningText[] = [];
  if (skipped.length > 0)
    warnings.push(
      asWarning("project-files", `${path}: sockets and devices are left out: ${shortList(skipped, NAMES_MAX)}`),
    );
  if (rootOnly.length > 0)
    warnings.push(
      asWarning(
        "project-files",
        `${path}: in containers, only root can read ${shortList(rootOnly, NAMES_MAX)}. If the service runs as another user, allow it with "chmod a+rX".`,
      ),
    );
  return warnings;
}
