/** One of several faults of a request. */
export interface Fault {
  name?: string;
  code: string;
  detail: string;
}

export interface ErrorFields {
  code?: string;
  status?: number;
  requestId?: string;
  operation?: string;
  index?: number;
  faults?: Fault[];
  gone?: string;
  movedTo?: string;
  cause?: unknown;
}

/** A token or a JWT gets into an error if it was given in the place of a file name or the like. */
const tokenText = /dsv\.(?:[0-9a-f]{16}|p)\.[\w.-]+|eyJ[\w-]+\.eyJ[\w.-]+/g;

/** The base of all errors. It never holds a value or a token. */
export abstract class DSVError extends Error {
  abstract readonly kind:
    | "internal"
    | "invalid"
    | "unauthenticated"
    | "denied"
    | "not_found"
    | "conflict"
    | "gone"
    | "precondition"
    | "too_large"
    | "unprocessable"
    | "too_many"
    | "unavailable"
    | "unknown_outcome"
    | "disk_full";

  /** The stable code of the API, or `unreachable` if no node has answered. */
  declare readonly code: string;
  declare readonly detail: string;
  /** The HTTP status, if there was a response. */
  declare readonly status?: number;
  declare readonly requestId?: string;
  /** The id for `Client.operation`, if only one try of a write may have taken effect. */
  declare readonly operation?: string;
  /** The key of a write with an unknown outcome. Repeat the call with it to learn the outcome. */
  declare readonly idempotencyKey?: string;
  /** The operation of a batch that has failed, counted from 1. */
  declare readonly index?: number;
  declare readonly faults?: Fault[];
  /** Why a name no longer has a value: `purged`, `moved` or `destroyed`. */
  declare readonly gone?: string;
  declare readonly movedTo?: string;

  constructor(text: string, { cause, ...fields }: ErrorFields & { idempotencyKey?: string }) {
    const detail = text.replace(tokenText, "[a token]");
    const faults = (fields.faults ?? []).map((fault) => `\n  ${fault.name ?? ""} ${fault.detail}`);
    super(detail + faults.join(""), cause === undefined ? {} : { cause });
    const given = Object.entries(fields).filter(([, value]) => value !== undefined);
    Object.assign(this, { detail }, Object.fromEntries(given));
  }

  override get name(): string {
    return this.constructor.name;
  }
}

/** A node has failed, or something else has answered. It says nothing about a secret. */
export class InternalError extends DSVError {
  readonly kind = "internal";
}

/** An argument or a setting is wrong. */
export class InvalidError extends DSVError {
  readonly kind = "invalid";

  constructor(detail: string, fields?: ErrorFields) {
    super(detail, { code: "invalid", ...fields });
  }
}

/** The token is not valid, or the login has failed. */
export class UnauthenticatedError extends DSVError {
  readonly kind = "unauthenticated";
}

/** The token lacks the right. */
export class DeniedError extends DSVError {
  readonly kind = "denied";
}

/** The secret does not exist, was deleted or has expired. */
export class NotFoundError extends DSVError {
  readonly kind = "not_found";
}

/** The secret exists already, or its state is otherwise in the way. */
export class ConflictError extends DSVError {
  readonly kind = "conflict";
}

/** The version was destroyed. */
export class GoneError extends DSVError {
  readonly kind = "gone";
}

/** `ifVersion` does not match, or is required. */
export class PreconditionError extends DSVError {
  readonly kind = "precondition";
}

export class TooLargeError extends DSVError {
  readonly kind = "too_large";
}

/** The request is well-formed, but cannot be carried out. See `faults`. */
export class UnprocessableError extends DSVError {
  readonly kind = "unprocessable";
}

/** The cluster is overloaded. The call had no effect. */
export class TooManyError extends DSVError {
  readonly kind = "too_many";
}

/** The call had no effect, so you can try again later. */
export class UnavailableError extends DSVError {
  readonly kind = "unavailable";
}

/** The write may have taken effect. */
export class UnknownOutcomeError extends DSVError {
  readonly kind = "unknown_outcome";
}

export class DiskFullError extends DSVError {
  readonly kind = "disk_full";
}
