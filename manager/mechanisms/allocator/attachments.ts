// Allocates addresses for standalone containers. A user is waiting for each, so an attachment that cannot be allocated
// gets an error and is then removed.

import { parseAddress } from "../../../proto/base/ip.ts";
import type { NormalizedAttachment } from "../../../proto/model/objects.ts";
import type { StepResult } from "../passes/pass.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import type { AddressBook } from "./address-book.ts";
import { chooseAddress, ownerName } from "./choose-addresses.ts";

export function allocateAttachment(
  tx: WriteTx,
  book: AddressBook,
  { id, limit }: { readonly id: string; readonly limit: number },
): StepResult {
  const attachment = tx.attachments.get(id);
  if (attachment === undefined) return 1;
  const isOver = attachment.error !== "" || tx.nodes.get(attachment.nodeId) === undefined;
  if (!isOver && attachment.addresses.length > 0) return 1;
  const changed = isOver ? attachment : { ...attachment, ...outcomeFor(tx, book, attachment) };
  if (!tx.fits(limit, [changed])) return "full";
  if (isOver) tx.attachments.remove(id);
  else tx.attachments.update(changed);
  book.wrote(tx, id);
  return 1;
}

function outcomeFor(
  tx: ReadTx,
  book: AddressBook,
  { asked, networkId }: NormalizedAttachment,
): Pick<NormalizedAttachment, "addresses"> | Pick<NormalizedAttachment, "error"> {
  const network = tx.networks.get(networkId);
  if (network === undefined) return { error: `network ${networkId} not found` };
  const addresses: string[] = [];
  for (const set of book.setsOf(networkId)) {
    const request = asked.filter((address) => parseAddress(address)?.bits === set.span.subnet.bits);
    for (const address of request) {
      const offset = set.offsetOf(address);
      if (offset === undefined)
        return { error: `address ${address} is not an assignable address of network ${network.spec.name}` };
      if (set.planned.has(offset))
        return { error: `Address already in use: a stack that is being deployed has ${address}` };
      const holder = set.ownerOf(offset) ?? set.keptFor(offset);
      if (holder !== undefined)
        return {
          error: `Address already in use: ${ownerName(tx, holder)} has ${address} on network ${network.spec.name}`,
        };
    }
    const outcome = chooseAddress(set, network, request);
    if (outcome.kind === "waits") return { error: outcome.error };
    addresses.push(outcome.value);
  }
  return { addresses };
}
