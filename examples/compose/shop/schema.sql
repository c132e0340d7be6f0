CREATE TABLE orders (number serial PRIMARY KEY, idempotency_key text UNIQUE, id text NOT NULL, item text NOT NULL);
