import type { Call } from "./call.ts";
import type { Lost, Reply, Try } from "./endpoint.ts";
import * as errors from "./errors.ts";
import { DSVError, InternalError, UnavailableError, UnknownOutcomeError } from "./errors.ts";

const byStatus: Record<number, new (detail: string, fields: errors.ErrorFields) => DSVError> = {
  400: errors.InvalidError,
  401: errors.UnauthenticatedError,
  403: errors.DeniedError,
  404: errors.NotFoundError,
  405: errors.InvalidError,
  409: errors.ConflictError,
  410: errors.GoneError,
  412: errors.PreconditionError,
  413: errors.TooLargeError,
  415: errors.InvalidError,
  422: errors.UnprocessableError,
  429: errors.TooManyError,
  503: UnavailableError,
  504: UnknownOutcomeError,
  507: errors.DiskFullError,
};

/** The refusals that the log keeps under an idempotency key, and which so cover earlier tries. */
const finalKinds = new Set(["not_found", "conflict", "gone", "precondition", "unprocessable"]);
const transientStatuses = new Set([429, 500, 502, 503, 504]);
const failoverRetryMs = 300;

interface Problem extends Pick<DSVError, "operation" | "index" | "faults" | "gone"> {
  detail?: string;
  request_id?: string;
  moved_to?: string;
}

/** Reports whether a read has failed only because no node could serve it for now. */
export function isOutage(error: unknown): boolean {
  return (
    error instanceof UnavailableError ||
    (error instanceof DSVError && transientStatuses.has(error.status ?? 0))
  );
}

function parseProblem(body: string): Problem {
  try {
    return (JSON.parse(body) as Problem | null) ?? {};
  } catch {
    return {};
  }
}

function nodeError(call: Call, origin: string, code: string, { status, body }: Reply): DSVError {
  const { detail = code, operation, index, faults, gone, ...problem } = parseProblem(body);
  const fields = { code, status, requestId: problem.request_id };
  // Callers take NotFoundError for an absent secret, about which these responses say nothing.
  if (code === "path_decoded") {
    return new InternalError(
      `the proxy at ${origin} decodes %2F: have it pass paths unchanged`,
      fields,
    );
  }
  if (code === "no_route" || (code === "not_found" && call.needsNewNode)) {
    return new InternalError(`${origin} is too old for this call: upgrade it`, {
      ...fields,
      code: "no_route",
    });
  }
  const Kind = byStatus[status] ?? InternalError;
  return new Kind(detail, { ...fields, operation, index, faults, gone, movedTo: problem.moved_to });
}

/** Collects the failed tries of one call, and decides whether it goes on and with what it ends. */
export class Failures {
  /** No further try may start. */
  isFinal = false;

  readonly #call: Call;
  #best: DSVError | undefined;
  #bestRank = -1;
  /** The tries of a write that may have taken effect. */
  #doubts: DSVError[] = [];
  #isDecided = false;
  #mayRecover = false;
  #retryAfterMs = 0;

  constructor(call: Call) {
    this.#call = call;
  }

  add(attempt: Try, result: Reply | Lost): void {
    if ("cause" in result) {
      this.#addLost(attempt, result);
      return;
    }
    const { origin } = attempt.endpoint;
    const code = result.headers["dsv-code"];
    const isFromNode = typeof code === "string";
    const error = isFromNode
      ? nodeError(this.#call, origin, code, result)
      : new InternalError(
          `${origin} answers HTTP ${result.status}, but not as a DSV node does: check the address and any proxy`,
          { code: "internal", status: result.status },
        );
    const hadNoEffect = isFromNode && (result.status === 429 || result.status === 503);
    // In a rolling upgrade, the next node may have a route that this one lacks.
    const isTooOld = error.code === "no_route";
    const isTransient = isFromNode
      ? hadNoEffect || error.kind === "unknown_outcome"
      : transientStatuses.has(result.status);
    if (result.status >= 500 && !hadNoEffect && error.kind !== "disk_full") {
      this.#doubt(error);
    }
    this.isFinal ||= !isTransient && !isTooOld;
    this.#isDecided ||= finalKinds.has(error.kind) && !this.#call.hasSteps;
    this.#mayRecover ||= isTransient;
    this.#retryAfterMs = Math.max(
      this.#retryAfterMs,
      1000 * Number(result.headers["retry-after"]) || 0,
    );
    this.#offer(error, !isTransient && !isTooOld ? 4 : error.code === "sealed" ? 2 : 3);
  }

  #addLost({ endpoint, isSent }: Try, { cause, isPermanent }: Lost): void {
    const what = isSent ? "no answer from" : "no connection to";
    const detail = `${what} ${endpoint.origin}: ${cause.message || (cause as NodeJS.ErrnoException).code}`;
    const error = new UnavailableError(detail, { code: "unreachable", cause });
    if (isSent) {
      this.#doubt(error);
    }
    this.#mayRecover ||= !isPermanent;
    this.#offer(error, isPermanent ? 1 : 0);
  }

  #doubt(error: DSVError): void {
    if (this.#call.idempotencyKey !== undefined) {
      this.#doubts.push(error);
    }
  }

  /** Keeps the error that says most: a response more than a wrong certificate or a timeout. */
  #offer(error: DSVError, rank: number): void {
    if (rank >= this.#bestRank && !(this.#best && finalKinds.has(this.#best.kind))) {
      this.#best = error;
      this.#bestRank = rank;
    }
  }

  /** Returns the random wait before the next round, or undefined if none can help. */
  endRound(backoffMs: number): number | undefined {
    const isFailover = this.#best?.code === "log_unavailable";
    const least = isFailover ? failoverRetryMs : Math.max(backoffMs, this.#retryAfterMs);
    const goesOn = this.#mayRecover && !this.isFinal;
    this.#mayRecover = false;
    this.#retryAfterMs = 0;
    return goesOn ? least * (1 + Math.random()) : undefined;
  }

  /** Returns what the call ends with. An unknown outcome of a write comes first. */
  error(signal: AbortSignal | undefined): unknown {
    const cause: unknown = signal?.aborted ? signal.reason : this.#best;
    const [first, ...others] = this.#doubts;
    if (first === undefined) {
      return cause;
    }
    if (this.#isDecided) {
      return this.#best;
    }
    return new UnknownOutcomeError(`the write may have taken effect: ${first.detail}`, {
      code: "outcome_unknown",
      status: first.status,
      operation: others.length === 0 ? first.operation : undefined,
      idempotencyKey: this.#call.idempotencyKey,
      cause,
    });
  }
}
