// The buttons and the form for a service's routes. The form gets only the names of options, so it cannot alter them.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { RouteForm } from "../../api/actions.ts";
import { Menu } from "../ui/menu.tsx";
import { ActionButton } from "./button.tsx";
import { Field } from "./field.tsx";
import { type Frame, Initial } from "./form.tsx";
import { useFields } from "./forms.tsx";
import { Select } from "./select.tsx";

type Route = Readonly<Record<"route" | "service" | "stack", string>>;

const SOURCES = Object.entries({ "": "Automatic", acme: "ACME", internal: "Internal CA", none: "None (plain HTTP)" });

export function AddRouteButton({ service, stack }: Omit<Route, "route">): VNode {
  const form = (frame: Frame): VNode => (
    <Form service={service} route="" initial={{ fields: {}, options: [] }} frame={frame} />
  );
  return (
    <ActionButton stack={stack} title={`Add a route to ${service}`} confirm="Add route" kind="route" form={form} />
  );
}

export function RouteMenu({
  isInMaintenanceMode,
  stack,
  ...target
}: Route & { readonly isInMaintenanceMode: boolean }): VNode {
  const { route } = target;
  const toggle = `${isInMaintenanceMode ? "End" : "Start"} maintenance`;
  const form = (frame: Frame): VNode => (
    <Initial view="routeForm" params={target} frame={frame}>
      {(initial) => <Form {...target} initial={initial} frame={frame} />}
    </Initial>
  );
  return (
    <Menu label="Manage" subject={route} class="small">
      <ActionButton
        stack={stack}
        label="Edit route"
        title={`Edit ${route}`}
        confirm="Update"
        kind="route"
        form={form}
      />
      <ActionButton
        stack={stack}
        title={`${toggle} of ${route}`}
        confirm={toggle}
        action={{ kind: "maintenance", ...target, enabled: !isInMaintenanceMode }}
      />
      <hr />
      <ActionButton
        stack={stack}
        title={`Remove ${route}`}
        confirm="Remove route"
        action={{ kind: "remove-route", ...target }}
      />
    </Menu>
  );
}

type FormProps = Omit<Route, "stack"> & { readonly initial: RouteForm; readonly frame: Frame };

function Form({ frame, initial, route, service }: FormProps): VNode {
  const { bind, edited, isEdited } = useFields(initial.fields);
  const [kept, setKept] = useState(initial.options);
  const [add, setAdd] = useState("");
  const drop = initial.options.filter((key) => !kept.includes(key));
  const toggle = (key: string): void =>
    setKept(drop.includes(key) ? [...kept, key] : kept.filter((each) => each !== key));
  return frame(
    <>
      <Field
        label="Hosts"
        hint="Such as shop.example.com. Separate several with commas."
        isRequired
        {...bind("host")}
      />
      <div class="action-pairs">
        <Field label="Path" placeholder="/" {...bind("path")} />
        <Field label="Port of the tasks" min={1} {...bind("port")} />
      </div>
      {!kept.includes("cert") && <Select label="Certificate" options={SOURCES} {...bind("tls")} />}
      {initial.options.length > 0 && (
        <div class="action-field" role="group" aria-label="Options">
          {initial.options.map((key) => (
            <label key={key} class="action-check">
              <input type="checkbox" checked={kept.includes(key)} onChange={() => toggle(key)} />
              Keep {key}
            </label>
          ))}
        </div>
      )}
      <Field
        label="Add options"
        hint="Such as compress,basic-auth=SECRET,allow=10.0.0.0/8"
        value={add}
        onInput={setAdd}
      />
    </>,
    isEdited || drop.length > 0 || add !== ""
      ? { kind: "route", service, route, fields: edited, drop, add: add.trim() }
      : undefined,
  );
}
