package web

import "net/http"

// areas returns the functions that register the API routes. Each area has its own file.
func areas(s *Server) []func(*http.ServeMux) {
	return []func(*http.ServeMux){
		s.routesLedger,
		s.routesMeters,
		s.routesTrust,
		s.routesBundle,
		s.routesCurrent,
		s.routesStation,
		s.routesVerifier,
		s.routesDaily,
		s.routesTrends,
		s.routesOpenAPI,
	}
}
