// Moves a stack to the trash, whether it is removed as a whole or service by service.

import type { StackVersion } from "../../../../proto/gen/stack-versions.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { FILE_KIND_NAMES } from "../../../../proto/model/secrets/files.ts";
import { isOneOff } from "../../../../proto/model/service/one-off.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../ownership/stack-members.ts";
import { trashedStackOf } from "./contents.ts";
import {
  type CopySet,
  ONE_REMOVAL_MS,
  type Remover,
  addItem,
  changedMeanwhile,
  storeCopies,
  usesTrash,
} from "./copies.ts";
import { copyFile } from "./file.ts";
import { covers, describeSet, servicesIn, stackObjects } from "./stack-objects.ts";

type StackRemoval = Remover & { readonly stack: string };

interface ServiceRemoval extends Remover {
  readonly service: NormalizedService;
  readonly undoesCreate: boolean | undefined;
}

/** A deploy in progress may change the stack while it is being copied. */
const ATTEMPTS_MAX = 5;

/** Returns the write that adds the items, for the transaction that accepts the removal. */
export async function copyForStackRemoval(store: Store, removal: StackRemoval): Promise<(tx: WriteTx) => void> {
  const { stack } = removal;
  if (!store.dryRun((tx) => goesAsWhole(tx, removal))) return copyFiles(store, removal);
  // A service that was removed before is not part of this removal.
  const isExact = (view: ReadTx, { setId }: CopySet): boolean =>
    view.trashedObjects.bySet(setId).filter(({ kind }) => kind === "service").length === servicesIn(view, stack).length;
  await copyStack(store, removal, (tx) => openSets(tx, stack).some((set) => isExact(tx, set)));
  return (tx) => {
    if (servicesIn(tx, stack).length === 0) return;
    const set = openSets(tx, stack).findLast((each) => isExact(tx, each));
    if (set === undefined) throw changedMeanwhile(`stack ${stack}`);
    addItem(tx, { ...removal, name: stack }, describeSet(tx, set));
  };
}

/** Copies the whole stack, because the removal may be the first of all its services. */
export async function copyForServiceRemoval(store: Store, removal: ServiceRemoval): Promise<void> {
  const stack = store.dryRun((tx) => stackToCopy(tx, removal));
  if (stack !== undefined) await copyStack(store, { ...removal, stack }, (tx) => openSets(tx, stack).length > 0);
}

/** Call it before the service is marked for removal. While other services remain, a rollback can bring it back. */
export function trashWithLastService(tx: WriteTx, removal: ServiceRemoval): void {
  const stack = stackToCopy(tx, removal);
  if (stack === undefined || servicesIn(tx, stack).length > 1) return;
  const [set] = openSets(tx, stack);
  if (set === undefined) throw changedMeanwhile(`stack ${stack}`);
  addItem(tx, { ...removal, stack, name: stack }, describeSet(tx, set));
}

function stackToCopy(tx: WriteTx, { service, undoesCreate, user }: ServiceRemoval): string | undefined {
  const stack = service.spec.labels[STACK_LABEL] ?? "";
  // The caller only claims to undo a creation, so the stack must have no other history.
  const isFirst = service.revision === 1 && tx.stackVersions.byStack(stack).every(isOnlyOf(tx, service));
  if (stack === "" || isOneOff(service.spec) || (undoesCreate === true && isFirst)) return undefined;
  return usesTrash(tx, { stack, user }) ? stack : undefined;
}

function isOnlyOf(view: ReadTx, { id }: NormalizedService): (release: StackVersion) => boolean {
  return ({ deploymentId, services }) =>
    deploymentId === "" && services.every(({ revisionId }) => view.revisions.get(revisionId)?.serviceId === id);
}

async function copyStack(
  store: Store,
  { newId, stack }: StackRemoval,
  isDone: (tx: WriteTx) => boolean,
): Promise<void> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const originals = store.dryRun((tx) =>
      servicesIn(tx, stack).length === 0 || isDone(tx) ? [] : stackObjects(tx, stack, tx.atMs),
    );
    if (originals.length === 0) return;
    await storeCopies(store, { stack, setId: newId() }, originals);
  }
}

export function goesAsWhole(tx: WriteTx, removal: Pick<StackRemoval, "stack" | "user">): boolean {
  return servicesIn(tx, removal.stack).length > 0 && usesTrash(tx, removal);
}

/** A stack without services cannot be deployed and a preview is exempt, so their secrets and configs go one by one. */
async function copyFiles(store: Store, removal: StackRemoval): Promise<(tx: WriteTx) => void> {
  const writes: ((tx: WriteTx) => void)[] = [];
  for (const noun of FILE_KIND_NAMES)
    for (const file of store.view()[`${noun}s`].all())
      if (belongsTo(file.spec, removal.stack)) writes.push(await copyFile(store, { ...removal, noun, file }));
  return (tx) => {
    if (goesAsWhole(tx, removal)) throw changedMeanwhile(`stack ${removal.stack}`);
    for (const write of writes) write(tx);
  };
}

/** The recent sets that have no item yet and that cover the stack, oldest first. */
function openSets(tx: WriteTx, stack: string): readonly CopySet[] {
  const taken = new Set(tx.trashItems.byStack(stack).map((item) => trashedStackOf(item)?.setId));
  const setIds = tx.trashedObjects
    .byStack(stack)
    .filter(({ kind, meta }) => kind === "service" && tx.atMs - meta.createdAtMs < ONE_REMOVAL_MS)
    .sort((a, b) => a.meta.createdAtMs - b.meta.createdAtMs)
    .map(({ setId }) => setId);
  return [...new Set(setIds).difference(taken)].map((setId) => ({ stack, setId })).filter((set) => covers(tx, set));
}
