CREATE TABLE ledger (idempotency_key text PRIMARY KEY, payment text NOT NULL);
