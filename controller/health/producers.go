package health

// ProducersRefused is the cause of new idempotent and transactional producers that get no room for their state.
const ProducersRefused Cause = "producers_refused"
