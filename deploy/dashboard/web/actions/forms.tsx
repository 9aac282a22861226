// The forms that change a service. Each starts from the service as it was when the form opened, and submits only what
// the user edited, so it neither reverts another user's change nor writes back a masked or rounded value.

import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import type { Limit, ServiceChange, ServiceForm, TextFields } from "../../api/actions.ts";
import { Field, type FieldProps } from "./field.tsx";
import { PairsForm } from "./pairs-form.tsx";

export interface FormProps {
  readonly initial: ServiceForm;
  /** Wraps the fields. `change` is undefined while there is nothing to submit. */
  readonly frame: (fields: ComponentChildren, change: ServiceChange | undefined) => VNode;
}

/** `edited` has the trimmed values that differ from the initial ones, and `bind` returns the props of a field. */
export function useFields(initial: TextFields): {
  readonly edited: TextFields;
  readonly isEdited: boolean;
  readonly bind: (key: string) => Pick<FieldProps, "value" | "onInput">;
} {
  const [values, setValues] = useState(initial);
  const edited = Object.entries(values)
    .map(([key, value]) => [key, value.trim()] as const)
    .filter(([key, value]) => value !== (initial[key] ?? ""));
  return {
    edited: Object.fromEntries(edited),
    isEdited: edited.length > 0,
    bind: (key) => ({ value: values[key] ?? "", onInput: (value) => setValues((all) => ({ ...all, [key]: value })) }),
  };
}

export function EnvForm({ frame, initial }: FormProps): VNode {
  return (
    <PairsForm
      noun="variable"
      initial={initial.env}
      frame={(fields, edits) => frame(fields, edits && { kind: "env", ...edits })}
    />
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
  const { bind, edited, isEdited } = useFields(initial.limits);
  return frame(
    <>
      <p class="muted">Per task. Write CPUs as 0.5 or 2, and memory as 512m or 2g. An empty field means none.</p>
      <div class="action-pairs">
        {LIMITS.map(([name, label]) => (
          <Field key={name} label={label} placeholder="None" {...bind(name)} />
        ))}
      </div>
    </>,
    isEdited ? { kind: "limits", limits: edited } : undefined,
  );
}
