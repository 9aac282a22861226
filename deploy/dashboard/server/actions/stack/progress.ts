// Reports the progress of a deployment to a page.

import { withBackupAges } from "../../../../../proto/model/volume/backup-age.ts";
import type { OnProgress } from "../../../../client/operation.ts";
import type { ImageKept } from "../../../../client/operations/service/images.ts";
import { progressLines } from "../../../../client/operations/stack/report.ts";
import type { StackEvent } from "../../../../client/operations/stack/wait.ts";
import type { ActionContext } from "../handler.ts";

export function reporter({ client, fail, print }: ActionContext): OnProgress<StackEvent | ImageKept> {
  return (event) => {
    if (event.kind === "warning") print(event.message);
    else if (event.kind === "image-kept") fail();
    else for (const line of progressLines(event)) print(withBackupAges(line, client.now()));
  };
}
