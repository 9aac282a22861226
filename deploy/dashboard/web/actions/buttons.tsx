// The buttons for services and nodes.

import type { VNode } from "preact";
import type { ServiceAction, Variable } from "../../api/actions.ts";
import { useView } from "../connection/calls.ts";
import { usePastTime } from "../router.tsx";
import { Menu } from "../ui/menu.tsx";
import { ActionButton } from "./button.tsx";
import type { DialogRequest } from "./dialog.tsx";
import { type Frame, Initial } from "./form.tsx";
import { EnvForm, ImageForm, LimitsForm } from "./forms.tsx";
import { PairsForm } from "./pairs-form.tsx";
import { AddRouteButton } from "./routes.tsx";
import { ScaleForm } from "./scale-form.tsx";

interface ServiceProps {
  readonly service: string;
  readonly stack: string;
}

const PLAIN = {
  restart: ["Restart", "Restart"],
  run: ["Run now", "Run the job"],
  promote: ["Promote", "Promote the canary of"],
  pause: ["Pause update", "Pause the update of"],
  resume: ["Resume update", "Resume the update of"],
} as const;

function plain(kind: keyof typeof PLAIN, service: string): DialogRequest {
  const [confirm, title] = PLAIN[kind];
  return { confirm, title: `${title} ${service}`, action: { kind, service } };
}

function rollback(service: string, revision: number): DialogRequest {
  const action: ServiceAction = { kind: "rollback", service, revision };
  const to = revision === 0 ? "its previous version" : `revision ${revision}`;
  return { confirm: "Roll back", title: `Roll back ${service} to ${to}`, action };
}

const FORMS = {
  scale: [ScaleForm, "Scale"],
  image: [ImageForm, "Change the image of"],
  env: [EnvForm, "Change the environment of"],
  limits: [LimitsForm, "Change the limits of"],
} as const;

type EditProps = ServiceProps & {
  readonly kind: "scale" | "image" | "env" | "limits";
  readonly label: string;
  readonly class?: string;
};

export function EditButton({ kind, service, ...button }: EditProps): VNode {
  const [Form, title] = FORMS[kind];
  const form = (frame: Frame): VNode => (
    <Initial view="serviceForm" params={{ service }} frame={frame}>
      {(initial) => <Form initial={initial} frame={(fields, edit) => frame(fields, edit && { ...edit, service })} />}
    </Initial>
  );
  const confirm = kind === "scale" ? "Scale" : "Update";
  return <ActionButton {...button} title={`${title} ${service}`} confirm={confirm} kind={kind} form={form} />;
}

export function ServiceActions({ service }: { readonly service: string }): VNode | null {
  const { value } = useView("serviceAbilities", { service }, { isLive: true });
  if (usePastTime() !== undefined || value === undefined) return null;
  const { canScale, hasPrevious, isJob, stack, update } = value;
  const own = { service, stack };
  return (
    <>
      {canScale && <EditButton {...own} kind="scale" label="Scale" />}
      <ActionButton stack={stack} {...plain(isJob ? "run" : "restart", service)} />
      {hasPrevious && <ActionButton stack={stack} {...rollback(service, 0)} />}
      {update === "running" && <ActionButton stack={stack} {...plain("pause", service)} />}
      {update === "paused" && <ActionButton stack={stack} {...plain("resume", service)} />}
      <Menu label="Edit">
        <EditButton {...own} kind="image" label="Image" />
        <EditButton {...own} kind="env" label="Environment" />
        <EditButton {...own} kind="limits" label="Limits" />
        {!isJob && <AddRouteButton {...own} />}
        <hr />
        <ActionButton
          stack={stack}
          title={`Remove ${service}`}
          confirm="Remove service"
          action={{ kind: "remove-service", service }}
        />
      </Menu>
    </>
  );
}

export function RollbackButton({ revision, service, stack }: ServiceProps & { readonly revision: number }): VNode {
  return <ActionButton stack={stack} class="small" {...rollback(service, revision)} />;
}

export function PromoteButton({ service, stack }: ServiceProps): VNode {
  return <ActionButton stack={stack} class="primary" {...plain("promote", service)} />;
}

export function RunJobButton({ service, stack }: ServiceProps): VNode {
  return <ActionButton stack={stack} class="small" {...plain("run", service)} />;
}

export function NodeActions({ node }: { readonly node: string }): VNode | null {
  const { value } = useView("nodeAbilities", { node }, { isLive: true });
  if (value === undefined) return null;
  const { canActivate, canDrain, name } = value;
  return (
    <>
      <LabelsButton node={node} name={name} label="Edit labels" />
      {canActivate && (
        <ActionButton title={`Activate ${name}`} confirm="Activate" action={{ kind: "activate", node }} />
      )}
      {canDrain && <ActionButton title={`Drain ${name}`} confirm="Drain" action={{ kind: "drain", node }} />}
    </>
  );
}

interface LabelsProps {
  readonly node: string;
  readonly name: string;
  readonly label: string;
  readonly suggested?: readonly Variable[];
  readonly class?: string;
}

export function LabelsButton({ name, node, suggested, ...button }: LabelsProps): VNode {
  const form = (frame: Frame): VNode => (
    <Initial view="nodeLabels" params={{ node }} frame={frame}>
      {(initial) => (
        <PairsForm
          noun="label"
          initial={initial}
          suggested={suggested}
          frame={(fields, edits) => frame(fields, edits && { kind: "labels", node, ...edits })}
        />
      )}
    </Initial>
  );
  return <ActionButton {...button} title={`Change the labels of ${name}`} confirm="Update" kind="labels" form={form} />;
}
