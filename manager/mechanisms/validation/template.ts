// Validates the templates that nodes expand in a service spec.

import { errorText } from "../../../proto/base/errors.ts";
import { checkTemplate, templateFieldsOf } from "../../../proto/model/task/template.ts";
import { isFreeText } from "../../../proto/model/service/hidden-values.ts";
import { type Field, invalidField } from "./fields.ts";

const BAD_SYNTAX = 'template parsing error: write a template like {{.Task.Slot}}, and a literal {{ as {{"{{"}}';

/** Text without templates is valid. */
export function checkTemplateField(field: Field<string>): void {
  try {
    checkTemplate(field.value);
  } catch (error) {
    // A syntax error quotes a part of the text, which may be a password that happens to have two braces.
    const isSyntax = templateFieldsOf(field.value).length === 0;
    throw invalidField(field, isSyntax && isFreeText(field.path) ? BAD_SYNTAX : errorText(error));
  }
}
