// The forms that change a service. Each starts from the service as it was when the form opened, and submits only what
// the user edited, so it neither reverts another user's change nor writes back a masked or rounded value.

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import type { Limit, ServiceChange, ServiceForm } from "../../api/actions.ts";
import { Field } from "./field.tsx";

export interface FormProps {
  readonly initial: ServiceForm;
  /** Wraps the fields. `change` is undefined while there is nothing to submit. */
  readonly frame: (fields: ComponentChildren, change: ServiceChange | undefined) => VNode;
}

export function ScaleForm({ frame, initial }: FormProps): VNode {
  const [replicas, setReplicas] = useState(String(initial.replicas));
  const label = initial.isJob ? "Completions" : "Replicas";
  return frame(
    <Field label={label} hint={`Now ${initial.replicas}.`} min={0} isRequired value={replicas} onInput={setReplicas} />,
    { kind: "scale", replicas },
  );
}

export function ImageForm({ frame, initial }: FormProps): VNode {
  const [image, setImage] = useState(initial.image);
  const [canary, setCanary] = useState("");
  return frame(
    <>
      <Field label="Image" hint={`Now ${initial.image}.`} isRequired value={image} onInput={setImage} />
      {!initial.isJob && (
        <Field
          label="Canary tasks"
          hint="Update only this many tasks, then wait for a promotion. Leave it empty to update all."
          min={1}
          value={canary}
          onInput={setCanary}
        />
      )}
    </>,
    { kind: "image", image: image.trim(), canary },
  );
}

const LIMITS: readonly (readonly [Limit, string])[] = [
  ["limit-cpu", "CPU limit"],
  ["reserve-cpu", "CPU reservation"],
  ["limit-memory", "Memory limit"],
  ["reserve-memory", "Memory reservation"],
  ["limit-pids", "Process limit"],
];

export function LimitsForm({ frame, initial }: FormProps): VNode {
  const [values, setValues] = useState(initial.limits);
  const edited = LIMITS.map(([name]) => [name, values[name].trim()] as const).filter(
    ([name, value]) => value !== initial.limits[name],
  );
  return frame(
    <>
      <p class="muted">Per task. Write CPUs as 0.5 or 2, and memory as 512m or 2g. An empty field means none.</p>
      <div class="action-pairs">
        {LIMITS.map(([name, label]) => (
          <Field
            key={name}
            label={label}
            placeholder="None"
            value={values[name]}
            onInput={(value) => setValues((all) => ({ ...all, [name]: value }))}
          />
        ))}
      </div>
    </>,
    edited.length === 0 ? undefined : { kind: "limits", limits: Object.fromEntries(edited) },
  );
}
