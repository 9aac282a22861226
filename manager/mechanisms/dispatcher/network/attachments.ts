// Attaches standalone containers to attachable networks at a node's request. An attachment is stored without addresses,
// and the call returns once the allocator has committed them.

import { abortable } from "../../../../proto/base/abort.ts";
import { SwarmError, exhausted, invalid, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { parseAddress, printAddress } from "../../../../proto/base/ip.ts";
import type { AttachContainerRequest, NetworkEntry } from "../../../../proto/gen/networks.ts";
import { Attachment } from "../../../../proto/gen/objects.ts";
import { ALIASES_MAX, isValidAlias } from "../../../../proto/model/network/driver.ts";
import { isEncrypted } from "../../../../proto/model/network/encryption.ts";
import { tunnelProblem } from "../../../../proto/model/network/tunnel-use.ts";
import {
  type NormalizedAttachment,
  type NormalizedNetwork,
  normalizeAttachment,
} from "../../../../proto/model/objects.ts";
import { matchRef } from "../../../../proto/model/ref.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { networkEntry, pathMtu } from "./entries.ts";

/** Per node. */
const ATTACHMENTS_MAX = 4_096;
/** The aliases plus the container's name, id and hostname. */
const NAMES_MAX = ALIASES_MAX + 3;

type AttachRequest = Omit<AttachContainerRequest, "sessionId"> & { readonly nodeId: string };

export function findAttachable(
  view: ReadTx,
  { nodeId, ref }: { readonly nodeId: string; readonly ref: string },
): NetworkEntry | undefined {
  const [network, ...more] = matchRef(ref, view.networks.all(), { nameIs: ({ spec }) => spec.name === ref });
  if (more.length > 0) throw invalid(`network ${ref} is ambiguous (${more.length + 1} matches found)`);
  const cluster = view.clusters.all()[0]?.spec;
  return network && networkEntry(attachable(view, network, nodeId), { cluster, path: pathMtu(view.nodes.all()) });
}

/** Returns the allocated addresses. */
export async function attachContainer(
  store: Store,
  requested: AttachRequest,
  signal: AbortSignal,
): Promise<readonly string[]> {
  check(requested);
  const decided = Promise.withResolvers<NormalizedAttachment>();
  const unsubscribe = store.subscribe(({ events }) => {
    for (const event of events) {
      if (event.kind !== "attachment" || event.object.id !== requested.id || event.action === "remove") continue;
      if (event.object.addresses.length > 0 || event.object.error !== "") decided.resolve(event.object);
    }
  });
  try {
    const written = await store.update((tx) => write(tx, requested));
    const { addresses, error } = written.addresses.length > 0 ? written : await abortable(decided.promise, signal);
    if (error !== "") throw preconditionError(error);
    return addresses;
  } finally {
    unsubscribe();
  }
}

export async function detachContainer(store: Store, which: Pick<AttachRequest, "id" | "nodeId">): Promise<void> {
  await store.update((tx) => {
    if (ownAttachment(tx, which) !== undefined) tx.attachments.remove(which.id);
  });
}

function write(tx: WriteTx, { asked, id, names, networkId, nodeId }: AttachRequest): NormalizedAttachment {
  const network = tx.networks.get(networkId);
  if (network === undefined) throw notFound(`network ${networkId.slice(0, 80)} not found`);
  attachable(tx, network, nodeId);
  const old = ownAttachment(tx, { id, nodeId });
  if (old === undefined && tx.attachments.byNode(nodeId).length >= ATTACHMENTS_MAX)
    throw exhausted(`a node can attach at most ${ATTACHMENTS_MAX} containers to cluster networks`);
  const has = old?.networkId === networkId ? old.addresses : [];
  const requestedAddresses = asked.flatMap((address) => parseAddress(address) ?? []).map(printAddress);
  const addresses = requestedAddresses.every((request) => has.some((each) => each.startsWith(`${request}/`)))
    ? has
    : [];
  const attachment = normalizeAttachment({
    ...(old ?? Attachment.create({ id, nodeId })),
    networkId,
    names,
    asked,
    addresses,
    error: "",
  });
  if (old === undefined) tx.attachments.create(attachment);
  else tx.attachments.update(attachment);
  return attachment;
}

function ownAttachment(
  view: ReadTx,
  { id, nodeId }: Pick<AttachRequest, "id" | "nodeId">,
): NormalizedAttachment | undefined {
  const attachment = view.attachments.get(id);
  if (attachment === undefined || attachment.nodeId === nodeId) return attachment;
  throw new SwarmError(
    "PermissionDenied",
    `the container is attached on node ${attachment.nodeId}; remove that node if it is gone`,
  );
}

function attachable(view: ReadTx, network: NormalizedNetwork, nodeId: string): NormalizedNetwork {
  const { name } = network.spec;
  const node = isEncrypted(network.spec, view.clusters.all()[0]?.spec) ? view.nodes.get(nodeId) : undefined;
  const problem = node && tunnelProblem(node);
  if (problem !== undefined) throw preconditionError(`network ${name} is encrypted, but ${problem}`);
  if (network.spec.attachable) return network;
  throw new SwarmError(
    "PermissionDenied",
    `network ${name} not manually attachable: create it with --attachable, or with --scope local for containers on a single host`,
  );
}

function check({ asked, id, names }: AttachRequest): void {
  if (!/^[0-9a-f]{64}$/.test(id)) throw invalid("an attachment id must be 64 hex digits");
  if (names.length === 0 || names.length > NAMES_MAX || !names.every(isValidAlias))
    throw invalid(`an attachment must have 1 to ${NAMES_MAX} names of 1 to 255 characters`);
  if (asked.length > 2 || asked.some((address) => parseAddress(address) === undefined))
    throw invalid("an attachment can request at most one address per family, without a prefix length");
}
