// Stack definitions shared by managers and the CLI: the namespace label, and helpers for deployments and their steps.

import { Meta } from "../../gen/objects.ts";
import {
  type Deployment,
  type DeploymentStep,
  DeploymentStep_Action as Action,
  DeploymentStep_Kind as StepKind,
  DeploymentStep_State as StepState,
  Deployment_State as DeploymentState,
} from "../../gen/stacks.ts";

export { Action, DeploymentState, StepKind, StepState };

export const STACK_LABEL = "com.docker.stack.namespace";
/** Marks the services that `tsswarm up` deployed. */
export const UP_LABEL = "tsswarm.up";
export const COMPOSE_PROJECT_LABEL = "com.docker.compose.project";

export type NormalizedDeployment = Deployment & { readonly meta: Meta };
export type NormalizedStep = DeploymentStep & { readonly meta: Meta };

export function withMeta<T extends { readonly meta?: Meta | undefined }>(object: T): T & { readonly meta: Meta } {
  return { ...object, meta: object.meta ?? Meta.create() };
}

export function hasEnded({ state }: Deployment): boolean {
  return state >= DeploymentState.COMPLETE;
}

const NOUNS: Readonly<Record<StepKind, string>> = {
  [StepKind.NETWORK]: "network",
  [StepKind.SECRET]: "secret",
  [StepKind.CONFIG]: "config",
  [StepKind.SERVICE]: "service",
};

/** "service shop_web" */
export function stepTitle({ kind, name }: Pick<DeploymentStep, "kind" | "name">): string {
  return `${NOUNS[kind]} ${name}`;
}

export function isRemoval({ action }: Pick<DeploymentStep, "action">): boolean {
  return action === Action.REMOVE || action === Action.REMOVE_FIRST;
}

/** The step without the object that it writes. A removal keeps its record of an encrypted network. */
export function withoutPayload(step: NormalizedStep): NormalizedStep {
  return {
    ...step,
    network: isRemoval(step) || step.action === Action.UPDATE ? step.network : undefined,
    file: undefined,
    service: undefined,
  };
}
