// Finds the objects of a stack by its label, whether a deployment or `docker stack deploy` created them.

import type { NetworkSpec } from "../../../../proto/gen/specs.ts";
import { hasEncryptedOption } from "../../../../proto/model/network/encryption.ts";
import { STACK_LABEL, StepKind } from "../../../../proto/model/service/stack.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { compareText } from "../../../../proto/base/text.ts";

interface Labelled {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

export interface Member {
  readonly kind: StepKind;
  readonly name: string;
  readonly objectId: string;
  /** Set for an encrypted network, so that the stack's removal records it for the next deploy. */
  readonly network?: NetworkSpec;
}

export function belongsTo({ labels }: Labelled, stack: string): boolean {
  return labels[STACK_LABEL] === stack;
}

export function labelled<T extends Labelled>(spec: T, stack: string): T {
  return { ...spec, labels: { ...spec.labels, [STACK_LABEL]: stack } };
}

/** Describes an object's owner, to end an error message. */
export function ownerText({ labels }: Labelled): string {
  const stack = labels[STACK_LABEL];
  return stack === undefined ? "belongs to no stack" : `belongs to stack ${stack}`;
}

/** Lists them in Docker's removal order, including services that are already being removed. */
export function membersOf(view: ReadTx, stack: string): readonly Member[] {
  const of = (kind: StepKind, objects: readonly { readonly id: string; readonly spec: Labelled }[]): Member[] =>
    objects
      .filter(({ spec }) => belongsTo(spec, stack))
      .map(({ id, spec }) => ({ kind, name: spec.name, objectId: id }))
      .sort((a, b) => compareText(a.name, b.name));
  return [
    ...of(StepKind.SERVICE, view.services.all()),
    ...of(StepKind.SECRET, view.secrets.all()),
    ...of(StepKind.CONFIG, view.configs.all()),
    ...of(StepKind.NETWORK, view.networks.all()).map((member) => {
      const network = view.networks.get(member.objectId)?.spec;
      return network !== undefined && hasEncryptedOption(network) ? { ...member, network } : member;
    }),
  ];
}
