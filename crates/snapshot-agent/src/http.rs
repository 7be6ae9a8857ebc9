//! The HTTP endpoint on loopback, for operators and for collecting metrics.

mod access;
mod connections;

use std::sync::Arc;
use std::sync::PoisonError;
use std::time::Duration;

use axum::extract::State;
use axum::extract::rejection::JsonRejection;
use axum::http::{StatusCode, header};
use axum::middleware;
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::oneshot;

pub(crate) use self::access::Access;
pub(crate) use self::connections::serve;
use crate::engine::MAX_EVENT;
use crate::event_id;
use crate::exchange::{self, Refusal};
use crate::metrics;
use crate::shared::{Agent, TIMEOUT, wait};

/// Maximum time during which a query collects answers.
const MAX_QUERY: Duration = Duration::from_secs(60);
/// The beginning of the names of the engine's own queries. Some of them list and replace the keys.
const INTERNAL_QUERY: &str = "_serf_";
const VERSION: u8 = 1;

type Shared = State<Arc<Agent>>;
type Body<T> = Result<Json<T>, JsonRejection>;

/// An error response: its status and message.
struct Failure(StatusCode, String);

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let body = Json(json!({ "error": self.1 }));
        if self.0 == StatusCode::UNAUTHORIZED {
            return (self.0, [(header::WWW_AUTHENTICATE, "Bearer")], body).into_response();
        }
        if self.0 == StatusCode::TOO_MANY_REQUESTS {
            return (self.0, [(header::RETRY_AFTER, "1")], body).into_response();
        }
        (self.0, body).into_response()
    }
}

impl From<JsonRejection> for Failure {
    fn from(rejection: JsonRejection) -> Self {
        Self(rejection.status(), rejection.body_text())
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let message = match refusal {
            Refusal::Busy => {
                let message = "the cluster has too many new events; send it again later";
                return Self(StatusCode::TOO_MANY_REQUESTS, message.to_owned());
            }
            Refusal::Disk(error) => format!(
                "this agent has not found its cluster yet, and cannot store the event: {error}; send it again later"
            ),
            Refusal::Ending => "the agent is ending; send the event to another one".to_owned(),
            Refusal::Engine(error) => error,
        };
        Self(StatusCode::SERVICE_UNAVAILABLE, message)
    }
}

pub(crate) fn routes(agent: Arc<Agent>, access: Access) -> Router {
    let paths = "/v1/members, /v1/health, /v1/sync, /v1/event, /v1/query, /v1/leave, /metrics";
    let unknown = move || async move {
        Failure(StatusCode::NOT_FOUND, format!("unknown path; valid paths are {paths}"))
    };
    let other_method = || async {
        let message =
            "wrong method: GET reads, POST changes something, and this path takes the other one";
        Failure(StatusCode::METHOD_NOT_ALLOWED, message.to_owned())
    };
    Router::new()
        .route("/v1/members", get(members))
        .route("/v1/health", get(health))
        .route("/v1/sync", post(sync))
        .route("/v1/event", post(event))
        .route("/v1/query", post(query))
        .route("/v1/leave", post(leave))
        .route("/metrics", get(figures))
        .method_not_allowed_fallback(other_method)
        .fallback(unknown)
        .layer(middleware::from_fn_with_state(Arc::new(access), access::check))
        .with_state(agent)
}

async fn members(State(agent): Shared) -> Json<Value> {
    let mut members: Vec<_> = agent.engine.members().await.into_iter().collect();
    members.sort_by(|a, b| a.node().id().cmp(b.node().id()));
    let members: Vec<_> = members
        .iter()
        .map(|member| {
            let (name, addr) = (member.node().id().as_str(), member.node().address());
            json!({ "name": name, "addr": addr, "status": member.status().as_str() })
        })
        .collect();
    Json(json!({ "schema": VERSION, "members": members }))
}

async fn health(State(agent): Shared) -> (StatusCode, Json<Value>) {
    let (stats, health) = (agent.log.stats(), agent.log.health());
    let is_stale = agent.has_snapshot && health.stale.is_some();
    let word = match () {
        () if agent.is_leaving() => "leaving",
        () if agent.has_snapshot && !health.is_good() => "degraded",
        () => "ok",
    };
    let clocks = agent.engine.stats().await;
    let (search, remaining) = (&agent.search, agent.search.rejoiner.wanted());
    let rejoin = match remaining {
        _ if agent.is_leaving() => "cancelled",
        0 => "done",
        _ => "trying",
    };
    let body = json!({
        "schema": VERSION,
        "name": agent.name,
        "status": word,
        "snapshot": {
            "health": health.to_string(),
            "stale": health.stale.is_some(),
            "log_bytes": stats.log_bytes,
            "pending_bytes": stats.pending_bytes,
            "records": stats.records,
            "rewrites": stats.rewrites,
            "failures": stats.failures,
        },
        "clock": clocks.get_member_time(),
        "event_clock": clocks.get_event_time(),
        "query_clock": clocks.get_query_time(),
        "rejoin": {
            "state": rejoin,
            "remaining": remaining,
            "tried": search.tried,
            "reached": search.reached,
        },
    });
    let code = if is_stale { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    (code, Json(body))
}

async fn figures(State(agent): Shared) -> impl IntoResponse {
    let text = [(header::CONTENT_TYPE, "text/plain; version=0.0.4")];
    (text, metrics::render(&agent).await)
}

async fn sync(State(agent): Shared) -> Result<Json<Value>, Failure> {
    wait(agent.log.sync())
        .await
        .map_err(|error| Failure(StatusCode::SERVICE_UNAVAILABLE, error.to_string()))?;
    Ok(Json(json!({ "durable": true })))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewEvent {
    name: String,
    #[serde(default)]
    payload: String,
    #[serde(default)]
    coalesce: bool,
}

async fn event(State(agent): Shared, body: Body<NewEvent>) -> Result<Json<Value>, Failure> {
    let Json(NewEvent { name, payload, coalesce }) = body?;
    let len = name.len() + payload.len();
    if name.is_empty() || len > MAX_EVENT {
        let message = format!("name and payload have {len} bytes, 1 to {MAX_EVENT} are allowed");
        return Err(Failure(StatusCode::BAD_REQUEST, message));
    }
    let id = rand::random();
    let (answer, time) = oneshot::channel();
    let posted = || agent.posted.lock().unwrap_or_else(PoisonError::into_inner);
    posted().insert(id, answer);
    let payload = event_id::append(payload.as_bytes(), id);
    let sent = exchange::post(&agent, name, payload, coalesce).await;
    let unsent = sent.inspect_err(|_| _ = posted().remove(&id))?;
    let time = tokio::time::timeout(TIMEOUT, time).await.ok().and_then(Result::ok);
    posted().remove(&id);
    let late = || {
        let message = "the event was sent, but not written to stdout in time; check that the application reads it, and do not send the event again";
        Failure(StatusCode::GATEWAY_TIMEOUT, message.to_owned())
    };
    let mut answer = json!({ "ltime": time.ok_or_else(late)? });
    if let Some(unsent) = unsent {
        answer["unsent"] = json!(unsent);
    }
    Ok(Json(answer))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NewQuery {
    name: String,
    #[serde(default)]
    payload: String,
    timeout_ms: Option<u64>,
}

async fn query(State(agent): Shared, body: Body<NewQuery>) -> Result<Json<Value>, Failure> {
    let Json(NewQuery { name, payload, timeout_ms }) = body?;
    if name.starts_with(INTERNAL_QUERY) {
        let message = format!("names that begin with `{INTERNAL_QUERY}` are reserved; use another");
        return Err(Failure(StatusCode::BAD_REQUEST, message));
    }
    let mut params = agent.engine.default_query_param().await;
    if let Some(timeout) = timeout_ms {
        params = params.with_timeout(Duration::from_millis(timeout).min(MAX_QUERY));
    }
    let members = agent.engine.members().await;
    let alive = members.iter().filter(|member| member.status().as_str() == "alive").count();
    let deadline = tokio::time::Instant::now() + params.timeout();
    let answers = agent
        .engine
        .query(name, payload.into_bytes(), Some(params))
        .await
        .map_err(|error| Failure(StatusCode::BAD_REQUEST, error.to_string()))?;
    let mut responses = Vec::new();
    let incoming = answers.response_rx();
    while responses.len() < alive
        && let Ok(Ok(answer)) = tokio::time::timeout_at(deadline, incoming.recv()).await
    {
        let payload = String::from_utf8_lossy(answer.payload());
        responses.push(json!({ "from": answer.from().id().as_str(), "payload": payload }));
    }
    Ok(Json(json!({ "responses": responses })))
}

async fn leave(State(agent): Shared) -> Result<Json<Value>, Failure> {
    let left = agent.note_leave().await;
    agent.leaving.notify_one();
    left.map_err(|error| {
        let message = format!(
            "the agent is leaving, but the leave is missing from the snapshot: {error}; remove the file before the next start"
        );
        Failure(StatusCode::INTERNAL_SERVER_ERROR, message)
    })?;
    Ok(Json(json!({ "left": true })))
}
