// `tsswarm secret set` and `config set`: stores the new content, then waits for the services that the managers update.

import type { SetFileRequest } from "../../../proto/gen/files.ts";
import { type FileUserResult, type FileUsers, waitForFileUsers } from "../../client/operations/file-users.ts";
import { convergeService } from "../../client/operations/service/converge.ts";
import { type FileStored, setFile, storedText } from "../../client/operations/set-file.ts";
import { type Context, failureText, inform, print } from "../context.ts";
import { printing } from "../progress.ts";
import { showProgress } from "../service/progress.ts";

export interface SetOptions {
  readonly detach?: boolean;
  readonly quiet?: boolean;
}

/** Exits with 1 if a service fails to converge, but still waits for the others. */
export async function setContent(context: Context, request: SetFileRequest, options: SetOptions): Promise<void> {
  const { detach = false, quiet = false } = options;
  const show = printing<FileStored>(context, (stored) => print(context, storedText(stored)));
  const serviceIds = await setFile(context, { ...request, detach }, show);
  if (detach) return;
  const converge: FileUsers["converge"] = (serviceId, signal) => {
    const each = { ...context, signal };
    return showProgress(each, { quiet: quiet || serviceIds.length > 1 }, (on) =>
      convergeService(each, { serviceId }, on),
    );
  };
  const report = printing<FileUserResult>(context, (result) => {
    if (result.kind === "failed") {
      inform(context, `${result.name}: ${failureText(result.error)}`);
      context.exit(1);
    } else if (!quiet) print(context, `${result.name}: ${result.outcome}`);
  });
  await waitForFileUsers(context, { serviceIds, converge }, report);
}
