// What viewers see of long operations. An error can quote commands and the output of containers, so only a deployer
// sees it, and only for the deploys and updates of their own stacks.

import type { Operation, OperationSubject } from "../../../proto/gen/operations.ts";
import { ownsStack } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { type Mask, each, hiddenText, maskOf } from "./mask.ts";

export function operation({ user }: { readonly user: NormalizedUser }): Mask<Operation> {
  const isOwn = ({ kind, subjects }: Operation): boolean =>
    (kind === "deploy" || kind === "update") &&
    subjects.some((subject) => subject.kind === "stack" && ownsStack(user, subject.name));
  return maskOf<Operation>()(["id", "kind", "author", "startedAtMs", "summary", "waiting", "cancellable", "state"], {
    subjects: each(maskOf<OperationSubject>()(["kind", "name"], {})),
    error: (text, message) => (isOwn(message) ? text : hiddenText(text)),
  });
}
